package remote

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// memory is a buffer that another process can map.
type memory struct {
	buffer []byte
	path   string   // of the file; empty after unlink, and for a private buffer
	file   *os.File // locked while it has a path, so that removeStale skips it
	mapped bool
}

// sharedPrefix begins the names of the files.
const sharedPrefix = "starling-parameters-"

// newMemory returns a zeroed buffer that is backed by a file in folder. It allocates all pages in advance, because a
// write to a mapped page on a full file system would kill the process. It fails if closed is closed.
func newMemory(folder string, size int64, closed <-chan struct{}) (*memory, error) {
	file, err := os.CreateTemp(folder, sharedPrefix+"*")
	if err != nil {
		return nil, err
	}
	lockFile(file)
	m := &memory{path: file.Name(), file: file, mapped: true}
	zeros := make([]byte, min(size, 1<<20))
	for left := size; left > 0 && err == nil; left -= int64(len(zeros)) {
		select {
		case <-closed:
			err = errClosed
		default:
			_, err = file.Write(zeros[:min(left, int64(len(zeros)))])
		}
	}
	if err == nil {
		m.buffer, err = mapFile(file, size)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%d bytes in %s: %w", size, folder, err), m.unlink())
	}
	populate(m.buffer)
	return m, nil
}

// removeStale removes the files of agents that were killed before their trainer's first step.
func removeStale(folder string) {
	left, _ := filepath.Glob(filepath.Join(folder, sharedPrefix+"*")) // newMemory reports a missing folder
	for _, path := range left {
		if isStale(path) {
			_ = os.Remove(path) // another agent may have removed it
		}
	}
}

// mapPath maps a buffer that another process created.
func mapPath(path string, size int64) (*memory, error) {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer file.Close() // the mapping stays
	buffer, err := mapFile(file, size)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return &memory{buffer: buffer, mapped: true}, nil
}

// unlink removes the file. Existing mappings remain valid, but no other process can map it.
func (m *memory) unlink() error {
	if m.path == "" {
		return nil
	}
	err := errors.Join(os.Remove(m.path), m.file.Close()) // the mapping stays
	m.path = ""
	return err
}

// release unmaps the buffer. Any later access to it crashes the process.
func (m *memory) release() error {
	err := m.unlink()
	if m.mapped {
		err = errors.Join(err, unmap(m.buffer))
	}
	m.buffer, m.mapped = nil, false
	return err
}

// memoryFolder returns the folder for shared memory: the given one, or else /dev/shm if it exists, or else the folder
// for temporary files.
func memoryFolder(given string) string {
	const shm = "/dev/shm"
	if given != "" {
		return filepath.Clean(given)
	}
	if info, err := os.Stat(shm); err == nil && info.IsDir() {
		return shm
	}
	return os.TempDir()
}
