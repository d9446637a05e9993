package checkpoint

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/starling-ml/starling/internal/disk"
)

const (
	asidePrefix = "aside-"
	// oldSuffix marks checkpoints that were archived automatically. Only the newest of them are kept.
	oldSuffix = "-old"
	// replacedPrefix marks a checkpoint while it is being replaced.
	replacedPrefix = ".replaced-"
)

// PutAside archives all checkpoints under names that Latest ignores, and returns their number.
func (s *Store) PutAside() (int, error) {
	names, err := s.names()
	if err != nil {
		return 0, err
	}
	for _, name := range names {
		if err := s.archive(name, ""); err != nil {
			return 0, fmt.Errorf("put checkpoint %s aside: %w", name, err)
		}
	}
	return len(names), nil
}

// retire archives an unusable checkpoint. One that is in s.precious is never deleted.
func (s *Store) retire(name string) error {
	if slices.Contains(s.precious, name) {
		return s.archive(name, "")
	}
	return s.archive(name, oldSuffix)
}

// archive renames a checkpoint to its archivePath.
func (s *Store) archive(name, suffix string) error {
	path, err := s.archivePath(name, suffix)
	if err != nil {
		return err
	}
	return disk.Rename(filepath.Join(s.dir, name), path)
}

// archivePath returns where to archive a checkpoint. The name has the time, or a later one if the clock was set back,
// so that the names sort in the order of archiving.
func (s *Store) archivePath(name, suffix string) (string, error) {
	if s.lastArchived == 0 {
		archived, err := s.list(asidePrefix)
		if err != nil {
			return "", err
		}
		for _, other := range archived {
			s.lastArchived = max(s.lastArchived, archivedAt(other))
		}
	}
	s.lastArchived = max(time.Now().UnixNano(), s.lastArchived+1)
	return filepath.Join(s.dir, fmt.Sprintf("%s%s-%d%s", asidePrefix, name, s.lastArchived, suffix)), nil
}

// archivedAt returns the time in the name of an archived checkpoint, or 0.
func archivedAt(name string) int64 {
	name = strings.TrimSuffix(name, oldSuffix)
	stamp, err := strconv.ParseInt(name[strings.LastIndex(name, "-")+1:], 10, 64)
	if err != nil {
		return 0
	}
	return stamp
}

// retired lists the checkpoints that were archived automatically, newest first.
func (s *Store) retired() ([]string, error) {
	old, err := s.list(asidePrefix + savedPrefix)
	old = slices.DeleteFunc(old, func(name string) bool { return !strings.HasSuffix(name, oldSuffix) })
	slices.SortFunc(old, func(a, b string) int { return cmp.Compare(archivedAt(b), archivedAt(a)) })
	return old, err
}

// pruneRetired deletes all but the newest s.keep retired checkpoints.
func (s *Store) pruneRetired() error {
	old, err := s.retired()
	if err != nil {
		return err
	}
	for _, name := range old[min(s.keep, len(old)):] {
		s.discard(name)
	}
	return nil
}

// restoreReplaced completes or rolls back an interrupted replacement.
func (s *Store) restoreReplaced() error {
	replaced, err := s.list(replacedPrefix)
	for _, name := range replaced {
		original := filepath.Join(s.dir, strings.TrimPrefix(name, replacedPrefix))
		if _, missing := os.Lstat(original); missing != nil {
			err = errors.Join(err, disk.Rename(filepath.Join(s.dir, name), original))
		} else {
			s.discard(name)
		}
	}
	return err
}

// withReplaced puts a checkpoint whose replacement is incomplete before names. It is the newest one.
func (s *Store) withReplaced(names []string) []string {
	replaced, _ := s.list(replacedPrefix) // the caller has just listed the directory
	replaced = slices.DeleteFunc(replaced, func(name string) bool {
		original := strings.TrimPrefix(name, replacedPrefix)
		return len(names) > 0 && newestFirst(original, names[0]) >= 0
	})
	return append(replaced, names...)
}

// prune keeps latest, its most recent predecessors and the protected ones, and deletes the rest. Checkpoints that
// Latest skipped, or that are ahead of latest, are retired instead.
func (s *Store) prune(latest string) error {
	if err := s.fault("prune"); err != nil {
		return err
	}
	names, err := s.names()
	if err != nil {
		return err
	}
	at := max(0, slices.Index(names, latest))
	var kept []string
	for i, name := range slices.Backward(names) { // pruneRetired keeps those that were retired last
		if i == at || i > at && !slices.Contains(s.skipped, name) {
			kept = append(kept, name)
		} else if err := s.retire(name); err != nil {
			return err
		}
	}
	slices.Reverse(kept)
	best, shared := s.protected(kept)
	for _, name := range kept[min(s.keep, len(kept)):] {
		if name != best && name != shared {
			s.discard(name)
		}
	}
	return s.pruneRetired()
}

// protected returns the checkpoint with the lowest loss and the newest shared one, or "" for either. They are always
// kept, so that a slowly degrading run does not evict its last good model.
func (s *Store) protected(names []string) (best, shared string) {
	least := 0.0
	ranks := make(map[string]rank, len(names))
	for _, name := range names {
		r, err := s.rankOf(name)
		if err != nil {
			continue
		}
		ranks[name] = r
		if r.loss != nil && (best == "" || *r.loss < least) {
			best, least = name, *r.loss
		}
		if r.shared && shared == "" {
			shared = name
		}
	}
	s.ranks = ranks
	return best, shared
}

// rank holds the fields of a Manifest that can protect its checkpoint.
type rank struct {
	loss   *float64
	shared bool
}

func (s *Store) rankOf(name string) (rank, error) {
	if r, known := s.ranks[name]; known {
		return r, nil
	}
	m, err := readManifest(filepath.Join(s.dir, name))
	return rank{m.Loss, m.Shared}, err
}
