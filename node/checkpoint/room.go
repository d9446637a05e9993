package checkpoint

import (
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/starling-ml/starling/internal/disk"
)

// SetMakeRoom decides whether a write that finds the disk full may delete older checkpoints, one at a time, and try
// again. By default it may not. The setting also applies to the store's Spool, and may be changed during a save.
//
// The newest intact checkpoint is never deleted. Neither are those that are marked as Shared, that were put aside, or
// that Latest has skipped.
func (s *Store) SetMakeRoom(allowed bool) { s.mayMakeRoom.Store(allowed) }

// unsyncedError is the failure to sync a staged file. Its content may be lost although a second sync would succeed, so
// the save must not be repeated.
type unsyncedError struct{ error }

func (e unsyncedError) Unwrap() error { return e.error }

// makeRoom deletes one checkpoint if a write has failed for lack of space, and reports whether to repeat the write. The
// caller holds s.mu.
func (s *Store) makeRoom(failure error) bool {
	if !disk.Full(failure) || !s.mayMakeRoom.Load() || errors.As(failure, new(unsyncedError)) {
		return false
	}
	for _, name := range s.expendable() {
		path := filepath.Join(s.dir, name)
		if info, err := os.Lstat(path); err != nil || !info.IsDir() { // deleting a link frees nothing
			continue
		}
		if m, err := readManifest(path); (err != nil || !m.Shared) && s.fs.removeAll(path) == nil {
			s.warnings = append(s.warnings, "no space is left in "+s.dir+": deleted "+name+" to save the last model")
			return true
		}
	}
	return false
}

// expendable lists the checkpoints that pruning would delete sooner or later, the least valuable first. It leaves out
// the newest intact one, and lists nothing if there is none.
func (s *Store) expendable() []string {
	names, err := s.names()
	if err != nil || s.current == "" {
		return nil
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		return newestFirst(name, s.current) < 0 || name != s.current && slices.Contains(s.skipped, name)
	})
	intact := slices.IndexFunc(names, func(name string) bool {
		_, err := s.load(name)
		return err == nil
	})
	retired, err := s.retired()
	if err != nil || intact < 0 {
		return nil
	}
	damaged, older := names[:intact], names[intact+1:]
	var last []string
	if best, _ := s.protected(names[intact:]); slices.Contains(older, best) {
		last, older = []string{best}, slices.DeleteFunc(older, func(name string) bool { return name == best })
	}
	slices.Reverse(older)
	slices.Reverse(retired)
	return slices.Concat(damaged, older, retired, last)
}
