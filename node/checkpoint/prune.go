package checkpoint

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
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

// retire archives an unusable checkpoint. One that belongs to another run, peer or model is never deleted.
func (s *Store) retire(name string) error {
	if slices.Contains(s.foreign, name) {
		return s.archive(name, "")
	}
	return s.archive(name, oldSuffix)
}

func (s *Store) archive(name, suffix string) error {
	path := filepath.Join(s.dir, fmt.Sprintf("%s%s-%d%s", asidePrefix, name, time.Now().UnixNano(), suffix))
	return os.Rename(filepath.Join(s.dir, name), path)
}

// pruneRetired deletes all but the newest s.keep retired checkpoints.
func (s *Store) pruneRetired() error {
	old, err := filepath.Glob(filepath.Join(s.dir, asidePrefix+savedPrefix+"*"+oldSuffix))
	if err != nil {
		return err
	}
	when := func(path string) string {
		path = strings.TrimSuffix(path, oldSuffix)
		return path[strings.LastIndex(path, "-"):]
	}
	slices.SortFunc(old, func(a, b string) int { return strings.Compare(when(b), when(a)) })
	for _, path := range old[min(s.keep, len(old)):] {
		if err := os.RemoveAll(path); err != nil {
			return err
		}
	}
	return nil
}

// restoreReplaced completes or rolls back an interrupted replacement.
func (s *Store) restoreReplaced() error {
	replaced, err := filepath.Glob(filepath.Join(s.dir, replacedPrefix+"*"))
	for _, path := range replaced {
		name := filepath.Join(s.dir, strings.TrimPrefix(filepath.Base(path), replacedPrefix))
		if _, missing := os.Lstat(name); missing != nil {
			err = errors.Join(err, os.Rename(path, name))
		} else {
			err = errors.Join(err, os.RemoveAll(path))
		}
	}
	return err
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
	kept := names[at : at+1 : at+1]
	for i, name := range names {
		switch {
		case i > at && !slices.Contains(s.skipped, name):
			kept = append(kept, name)
		case i != at:
			if err := s.retire(name); err != nil {
				return err
			}
		}
	}
	names = kept
	best, shared := s.protected(names)
	for _, name := range names[min(s.keep, len(names)):] {
		if name == best || name == shared {
			continue
		}
		if err := os.RemoveAll(filepath.Join(s.dir, name)); err != nil {
			return err
		}
	}
	return s.pruneRetired()
}

// protected returns the checkpoint with the lowest loss and the newest shared one, or "" for either. They are always
// kept, so that a slowly degrading run does not evict its last good model.
func (s *Store) protected(names []string) (best, shared string) {
	least := 0.0
	for _, name := range names {
		m, err := readManifest(filepath.Join(s.dir, name))
		if err != nil {
			continue
		}
		if m.Loss != nil && (best == "" || *m.Loss < least) {
			best, least = name, *m.Loss
		}
		if m.Shared && shared == "" {
			shared = name
		}
	}
	return best, shared
}
