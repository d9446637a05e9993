//go:build unix

package checkpoint

import (
	"errors"
	"os"
	"syscall"
)

// Lock locks a file until it is closed or the process exits. It returns ErrLocked instead of waiting.
func Lock(file *os.File) error {
	err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return ErrLocked
	}
	return err
}

// Unlock unlocks and closes the file. Closing is not enough: a child process holds a copy of the descriptor between
// fork and exec.
func Unlock(file *os.File) error {
	return errors.Join(syscall.Flock(int(file.Fd()), syscall.LOCK_UN), file.Close())
}
