package checkpoint

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"github.com/starling-ml/starling/internal/disk"
)

// ErrLocked is returned when a file is already locked.
var ErrLocked = errors.New("it is in use by another agent")

// fileSystem holds the operations that some file systems lack or refuse. Tests replace them.
type fileSystem struct {
	lock      func(*os.File) error
	syncDir   func(*os.File) error
	removeAll func(path string) error
}

var realFileSystem = fileSystem{lock: Lock, syncDir: (*os.File).Sync, removeAll: os.RemoveAll}

// Warnings returns the limits of the file system that the store has found since the last call, each kind only once,
// and the checkpoints that it has deleted for space. It waits for a save in progress.
func (s *Store) Warnings() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	pending := s.warnings
	s.warnings = nil
	return pending
}

// warn queues a warning, unless there has been one with the same format.
func (s *Store) warn(format string, args ...any) {
	if !slices.Contains(s.warned, format) {
		s.warned, s.warnings = append(s.warned, format), append(s.warnings, fmt.Sprintf(format, args...))
	}
}

// lockDir locks the directory until s.unlock is called or the process exits.
func (s *Store) lockDir() error {
	file, err := os.OpenFile(filepath.Join(s.dir, ".lock"), os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return err
	}
	if err = s.fs.lock(file); err == nil {
		s.unlock = func() error { return Unlock(file) }
		return nil
	}
	_ = file.Close() // nothing was written
	if disk.Unsupported(err) {
		err = s.lockOnThisMachine()
	}
	if errors.Is(err, ErrLocked) {
		err = fmt.Errorf("%w: give this one its own checkpoint.dir", err)
	}
	return err
}

// lockOnThisMachine replaces a file lock by a socket in Linux's abstract namespace. Unlike a file with a process ID,
// it cannot outlast a killed agent and block the next one.
func (s *Store) lockOnThisMachine() error {
	s.unlock = func() error { return nil }
	unnoticed := "a second agent"
	if runtime.GOOS == "linux" {
		path, err := filepath.Abs(s.dir)
		if err == nil {
			path, err = filepath.EvalSymlinks(path)
		}
		if err != nil {
			return err
		}
		name := fmt.Sprintf("@starling-checkpoints-%x", sha256.Sum256([]byte(path)))
		socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: name})
		if errors.Is(err, syscall.EADDRINUSE) {
			return ErrLocked
		}
		if err == nil {
			s.unlock, unnoticed = socket.Close, "an agent on another machine or in a container"
		}
	}
	s.warn("the file system of %s has no locks: %s could use the folder unnoticed; give each its own checkpoint.dir",
		s.dir, unnoticed)
	return nil
}

// syncDir makes the entries of a directory durable, if the file system can.
func (s *Store) syncDir(path string) error {
	if runtime.GOOS == "windows" {
		return nil // Windows cannot sync a directory
	}
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(s.checkSync(s.fs.syncDir(dir)), dir.Close())
}

// checkSync returns the error of a sync, unless the file system lacks that operation.
func (s *Store) checkSync(err error) error {
	if !disk.Unsupported(err) {
		return err
	}
	s.warn("the file system of %s cannot sync: a power failure may lose the newest checkpoints", s.dir)
	return nil
}

// discard deletes what the store no longer needs. A failure loses no data, and is common where an open file cannot be
// deleted, as on Windows and NFS. A later save or Open tries again.
func (s *Store) discard(name string) {
	if err := s.fs.removeAll(filepath.Join(s.dir, name)); err != nil {
		s.warn("old files stay in %s for now: %v; close the program that reads them, or delete them", s.dir, err)
	}
}

// list returns the names in the directory that have a prefix.
func (s *Store) list(prefix string) ([]string, error) {
	entries, err := os.ReadDir(s.dir)
	var names []string
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), prefix) {
			names = append(names, entry.Name())
		}
	}
	return names, err
}
