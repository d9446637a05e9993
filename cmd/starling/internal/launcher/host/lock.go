package host

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/starling-ml/starling/node/checkpoint"
)

// Acquire locks a file, and waits for at most the given time if another process holds it.
func Acquire(name string, patience time.Duration) (*os.File, error) {
	file, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	for deadline := time.Now().Add(patience); ; time.Sleep(10 * time.Millisecond) {
		if err = checkpoint.Lock(file); err == nil {
			return file, nil
		}
		if !errors.Is(err, checkpoint.ErrLocked) {
			err = fmt.Errorf("lock %s: %w: choose a folder on another file system with --dir", name, err)
		} else if time.Now().Before(deadline) {
			continue
		}
		return nil, errors.Join(err, file.Close())
	}
}

// Held reports whether a process holds the lock of a file for longer than another call of Held would.
func Held(name string) bool {
	lock, err := Acquire(name, 30*time.Millisecond)
	if err == nil {
		_ = checkpoint.Unlock(lock) // the lock also ends with this process
	}
	return errors.Is(err, checkpoint.ErrLocked)
}
