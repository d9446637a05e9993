package checkpoint

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/starling-ml/starling/internal/disk"
)

// Keep archives a copy of the checkpoint that was last loaded or saved, and returns the copy's path, or "" if there is
// no such checkpoint. Unless the copy is permanent, it is pruned like one that could not be used. If the copy
// fails, the next save puts the checkpoint itself aside.
func (s *Store) Keep(permanent bool) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current == "" {
		return "", nil
	}
	suffix := oldSuffix
	if permanent {
		suffix = ""
	}
	path, err := s.archivePath(s.current, suffix)
	if err == nil {
		err = s.copyCheckpoint(s.current, path)
	}
	if err != nil {
		if s.skipped = append(s.skipped, s.current); permanent {
			s.precious = append(s.precious, s.current)
		}
		return "", fmt.Errorf("keep checkpoint %s: %w", s.current, err)
	}
	if err := s.syncDir(s.dir); err != nil {
		return path, err
	}
	return path, s.pruneRetired()
}

// copyCheckpoint creates a complete copy of a checkpoint at path, or none.
func (s *Store) copyCheckpoint(name, path string) error {
	temporary, err := os.MkdirTemp(s.dir, savingPrefix)
	if err != nil {
		return err
	}
	if err = s.duplicate(filepath.Join(s.dir, name), temporary); err == nil {
		err = disk.Rename(temporary, path)
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(temporary))
	}
	return nil
}

// duplicate gives a directory the files of a checkpoint. They are never modified, so the two may share them.
func (s *Store) duplicate(from, to string) error {
	m, err := readManifest(from)
	if err != nil {
		return err
	}
	staged := map[string]*Staged{}
	for name, info := range m.Files {
		staged[name] = &Staged{path: filepath.Join(from, name), size: info.Bytes, sha256: info.SHA256}
	}
	if _, err := s.writeAll(to, &m, staged, nil); err != nil {
		return err
	}
	return s.syncDir(to)
}
