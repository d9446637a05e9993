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
	// oldSuffix marks what nobody asked to have put aside: it is forgotten in time.
	oldSuffix = "-old"
	// replacedPrefix is before the name of a checkpoint while another takes its place.
	replacedPrefix = ".replaced-"
)

// PutAside renames all checkpoints so that a fresh start does not find them. They are not deleted.
func (s *Store) PutAside() (int, error) {
	names, err := s.names()
	if err != nil {
		return 0, err
	}
	for _, name := range names {
		if err := s.putAside(name, ""); err != nil {
			return 0, fmt.Errorf("put checkpoint %s aside: %w", name, err)
		}
	}
	return len(names), nil
}

// retire puts a checkpoint aside that is in the way. One of somebody else stays for good.
func (s *Store) retire(name string) error {
	if slices.Contains(s.foreign, name) {
		return s.putAside(name, "")
	}
	return s.putAside(name, oldSuffix)
}

func (s *Store) putAside(name, suffix string) error {
	path := filepath.Join(s.dir, fmt.Sprintf("%s%s-%d%s", asidePrefix, name, time.Now().UnixNano(), suffix))
	return os.Rename(filepath.Join(s.dir, name), path)
}

// forget deletes all but the newest of those that were retired, as many as there are checkpoints.
func (s *Store) forget() error {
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

// restoreReplaced gives a checkpoint its name back if none took its place, and else deletes it.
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

// prune forgets all but the newest checkpoints, counted from the one that was just saved. Newer ones and those that
// are unfit are put aside: they did not load, or are not of this peer or its time line.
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
		case i > at && !slices.Contains(s.unfit, name):
			kept = append(kept, name)
		case i != at:
			if err := s.retire(name); err != nil {
				return err
			}
		}
	}
	names = kept
	best := s.best(names)
	for _, name := range names[min(s.keep, len(names)):] {
		if name == best {
			continue
		}
		if err := os.RemoveAll(filepath.Join(s.dir, name)); err != nil {
			return err
		}
	}
	return s.forget()
}

// best returns the checkpoint with the least loss, or "" if none has one. It is kept beside the newest: a run that
// goes wrong slowly would otherwise push out the last one that was any good.
func (s *Store) best(names []string) string {
	best, least := "", 0.0
	for _, name := range names {
		m, err := readManifest(filepath.Join(s.dir, name))
		if err == nil && m.Loss != nil && (best == "" || *m.Loss < least) {
			best, least = name, *m.Loss
		}
	}
	return best
}
