// Package shm has the memory that an agent shares with its script.
package shm

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// Memory is a buffer that another process can map.
type Memory struct {
	Buffer []byte
	Path   string   // of the file; empty after Unlink, and for a private buffer
	file   *os.File // locked while it has a path, so that RemoveStale skips it
	mapped bool
}

// Prefix begins the names of the files.
const Prefix = "starling-parameters-"

// New returns a zeroed buffer that is backed by a file in folder. It allocates all pages in advance, because a
// write to a mapped page on a full file system would kill the process. It fails if closed is closed.
func New(folder string, size int64, closed <-chan struct{}) (*Memory, error) {
	file, err := os.CreateTemp(folder, Prefix+"*")
	if err != nil {
		return nil, err
	}
	lockFile(file)
	m := &Memory{Path: file.Name(), file: file, mapped: true}
	zeros := make([]byte, min(size, 1<<20))
	for left := size; left > 0 && err == nil; left -= int64(len(zeros)) {
		select {
		case <-closed:
			err = os.ErrClosed
		default:
			_, err = file.Write(zeros[:min(left, int64(len(zeros)))])
		}
	}
	if err == nil {
		m.Buffer, err = mapFile(file, size)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%d bytes in %s: %w", size, folder, err), m.Unlink())
	}
	populate(m.Buffer)
	return m, nil
}

// RemoveStale removes the files of agents that were killed before their trainer's first step.
func RemoveStale(folder string) {
	left, _ := filepath.Glob(filepath.Join(folder, Prefix+"*")) // New reports a missing folder
	for _, path := range left {
		if isStale(path) {
			_ = os.Remove(path) // another agent may have removed it
		}
	}
}

// Map maps a buffer that another process created.
func Map(path string, size int64) (*Memory, error) {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer file.Close() // the mapping stays
	buffer, err := mapFile(file, size)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return &Memory{Buffer: buffer, mapped: true}, nil
}

// Unlink removes the file. Existing mappings remain valid, but no other process can map it.
func (m *Memory) Unlink() error {
	if m.Path == "" {
		return nil
	}
	err := errors.Join(os.Remove(m.Path), m.file.Close()) // the mapping stays
	m.Path = ""
	return err
}

// Release unmaps the buffer. Any later access to it crashes the process.
func (m *Memory) Release() error {
	err := m.Unlink()
	if m.mapped {
		err = errors.Join(err, unmap(m.Buffer))
	}
	m.Buffer, m.mapped = nil, false
	return err
}

// Folder returns the folder for shared memory: the given one, or else /dev/shm if it exists, or else the folder
// for temporary files.
func Folder(given string) string {
	const shm = "/dev/shm"
	if given != "" {
		return filepath.Clean(given)
	}
	if info, err := os.Stat(shm); err == nil && info.IsDir() {
		return shm
	}
	return os.TempDir()
}
