package checkpoint

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// ErrLocked is returned when a file is already locked.
var ErrLocked = errors.New("it is in use by another agent")

// lockDir locks a directory until the returned file is closed or the process exits.
func lockDir(dir string) (*os.File, error) {
	file, err := os.OpenFile(filepath.Join(dir, ".lock"), os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, err
	}
	if err := Lock(file); err != nil {
		_ = file.Close() // nothing was written
		if errors.Is(err, ErrLocked) {
			err = fmt.Errorf("%w: give this one its own checkpoint.dir", err)
		}
		return nil, err
	}
	return file, nil
}
