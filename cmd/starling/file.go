package main

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/starling-ml/starling/internal/disk"
	"github.com/starling-ml/starling/internal/exitcode"
)

// writeFile writes a file atomically, and gives a failure the exit code of storage errors.
func writeFile(name string, write func(io.Writer) error) error {
	if err := replaceFile(name, write); err != nil {
		return exit{exitcode.Storage, fmt.Errorf("write %s: %w", name, err)}
	}
	return nil
}

// replaceFile writes and syncs a file atomically.
func replaceFile(name string, write func(io.Writer) error) error {
	return disk.Replace(name, func(file *os.File) error { return errors.Join(write(file), disk.Sync(file)) })
}
