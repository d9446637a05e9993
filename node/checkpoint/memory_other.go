//go:build !linux

package checkpoint

import (
	"os"
	"syscall"
)

// memoryFile fails like the disk that it should replace.
func memoryFile() (*os.File, error) { return nil, syscall.ENOSPC }
