//go:build !linux

package checkpoint

import (
	"errors"
	"os"
)

// startWriteback leaves the timing to the operating system.
func startWriteback(*os.File, int64, int64) {}

func allocate(*os.File, int64) error { return errors.ErrUnsupported }
