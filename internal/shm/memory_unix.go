//go:build unix

package shm

import (
	"os"
	"syscall"
)

func mapFile(file *os.File, size int64) ([]byte, error) {
	return syscall.Mmap(int(file.Fd()), 0, int(size), syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
}

// lockFile locks a new, empty file until it is closed or the process ends. If the file system has no locks, isStale
// also fails to lock the file, and so keeps it.
func lockFile(file *os.File) { _ = syscall.Flock(int(file.Fd()), syscall.LOCK_EX) }

// isStale reports whether the process that created a file has ended. An empty file is not stale, because its creator
// may be about to lock it.
func isStale(path string) bool {
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return false // it belongs to another user
	}
	defer file.Close()
	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode().IsRegular() && info.Size() > 0
}

func unmap(memory []byte) error { return syscall.Munmap(memory) }
