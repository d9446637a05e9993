package checkpoint

// This file saves the last checkpoint of a run in memory if the disk has no room for it. The files of such a checkpoint
// are symbolic links, so every reader opens it like any other.

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"

	"github.com/starling-ml/starling/internal/disk"
)

// A Holder keeps a file that has no name open beyond the end of this process, and returns a path that leads to it.
type Holder func(*os.File) (path string, err error)

// The spare file reserves room for the folder and the links of a checkpoint in memory.
const (
	spareName  = savingPrefix + "spare"
	spareBytes = 256 << 10
)

// SetHolder lets a write use memory if it may make room (see SetMakeRoom) and that has not sufficed. It works on Linux,
// and must precede the first write.
func (s *Store) SetHolder(hold Holder) {
	s.hold = hold
	spare := make([]byte, spareBytes)
	_, _ = rand.Read(spare)                                         // a file system may compress zeros
	_ = os.WriteFile(filepath.Join(s.dir, spareName), spare, 0o600) // the links may fit without it
}

// needsMemory reports whether to repeat a failed write in memory. s may be nil.
func (s *Store) needsMemory(failure error) bool {
	return s != nil && s.hold != nil && s.mayMakeRoom.Load() && disk.Full(failure) &&
		!errors.As(failure, new(unsyncedError))
}

// createInMemory is create for a full disk. The caller holds s.mu.
func (s *Store) createInMemory(name string, m *Manifest, staged map[string]*Staged, files []File) (int64, error) {
	s.discard(spareName)
	s.inMemory = true
	defer func() { s.inMemory = false }()
	total, err := s.create(name, m, staged, files)
	if err == nil {
		s.warn("no space is left in %s, so the last checkpoint is in this host's memory until it is fetched", s.dir)
	}
	return total, err
}

// createFile creates a file of a checkpoint.
func (s *Store) createFile(path string) (*os.File, error) {
	if !s.inMemory {
		return os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
	}
	file, err := memoryFile()
	if err != nil {
		return nil, err
	}
	held, err := s.hold(file)
	if err == nil {
		err = os.Symlink(held, path)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}
