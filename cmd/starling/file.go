package main

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/starling-ml/starling/internal/disk"
)

// writeFile writes a file atomically, and gives a failure the exit code of storage errors.
func writeFile(name string, write func(io.Writer) error) error {
	if err := replaceFile(name, write); err != nil {
		return exit{exitStorage, fmt.Errorf("write %s: %w", name, err)}
	}
	return nil
}

func replaceFile(name string, write func(io.Writer) error) error {
	file, err := os.Create(name + ".part")
	if err != nil {
		return err
	}
	err = errors.Join(write(file), disk.Sync(file), file.Close())
	if err == nil {
		err = disk.Rename(file.Name(), name)
	}
	if err != nil {
		return errors.Join(err, os.Remove(file.Name()))
	}
	return nil
}
