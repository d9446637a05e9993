package data

import (
	"context"
	"os"
)

// file is a file whose reads fail once a context has ended.
type file struct {
	*os.File
	ended func() error
}

func open(ctx context.Context, path string) (file, error) {
	f, err := os.Open(path)
	return file{f, ctx.Err}, err
}

// Read implements io.Reader.
func (f file) Read(p []byte) (int, error) {
	if err := f.ended(); err != nil {
		return 0, err
	}
	return f.File.Read(p)
}
