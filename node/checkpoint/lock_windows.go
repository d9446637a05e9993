package checkpoint

import (
	"errors"
	"os"

	"golang.org/x/sys/windows"
)

// Lock locks a file until it is closed or the process exits. It returns ErrLocked instead of waiting.
func Lock(file *os.File) error {
	const mode = windows.LOCKFILE_EXCLUSIVE_LOCK | windows.LOCKFILE_FAIL_IMMEDIATELY
	beyond := &windows.Overlapped{OffsetHigh: 1 << 30} // lock past the end: a locked range is unreadable
	err := windows.LockFileEx(windows.Handle(file.Fd()), mode, 0, 1, 0, beyond)
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
		return ErrLocked
	}
	return err
}

// Unlock unlocks and closes the file.
func Unlock(file *os.File) error { return file.Close() }
