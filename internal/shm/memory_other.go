//go:build !unix

package shm

import (
	"errors"
	"os"
)

func mapFile(*os.File, int64) ([]byte, error) {
	return nil, errors.New("this system has no shared mappings: attach with parameters sent")
}

func lockFile(*os.File) {}

func isStale(string) bool { return false }

func unmap([]byte) error { return nil }
