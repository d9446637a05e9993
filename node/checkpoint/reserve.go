package checkpoint

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/starling-ml/starling/internal/disk"
)

// Reserved is a file for later content, whose blocks and pages are allocated already. Writing to it is several times
// as fast as to a new file. A nil Reserved has no room.
type Reserved struct {
	path string // empty once it is used
	size int64
}

// Reserve prepares a file for up to size bytes, which takes a few times as long as writing them. It returns nil if
// that fails or is not worth it, or if it would leave less than as much space free.
func (s Spool) Reserve(ctx context.Context, size int64) *Reserved {
	dir, err := filepath.Abs(s.dir)
	if free, _ := disk.Free(dir); err != nil || s.dir == "" || size <= maxInMemory || free < 2*size {
		return nil
	}
	file, err := os.CreateTemp(dir, savingPrefix)
	if err != nil {
		return nil
	}
	r := &Reserved{file.Name(), size}
	if err = allocate(file, size); err == nil {
		err = fillCache(ctx, file, size)
	}
	if file.Close() != nil || err != nil {
		r.Discard()
		return nil
	}
	return r
}

// fillCache reads a file into the page cache, with at most a quarter of a core.
func fillCache(ctx context.Context, file *os.File, size int64) error {
	buffer := make([]byte, 1<<20)
	for at := int64(0); at < size && ctx.Err() == nil; at += int64(len(buffer)) {
		began := time.Now()
		if _, err := file.ReadAt(buffer[:min(int64(len(buffer)), size-at)], at); err != nil {
			return err
		}
		time.Sleep(min(3*time.Since(began), time.Second/10))
	}
	return ctx.Err()
}

// Room returns the absolute path and the size of the file, for another process that fills it. See Stage.
func (r *Reserved) Room() (path string, size int64) {
	if r == nil || r.path == "" {
		return "", 0
	}
	return r.path, r.size
}

// Stage stages the first size bytes of the file, which has room for them.
func (r *Reserved) Stage(size int64) *Staged {
	staged := &Staged{size: size, path: r.path}
	r.path = ""
	return staged
}

// Discard deletes the file, unless it has been used.
func (r *Reserved) Discard() {
	if path, _ := r.Room(); path != "" {
		_ = os.Remove(path) // Open tries again
		r.path = ""
	}
}

// Into returns a spool whose next large content goes to r, which may be nil.
func (s Spool) Into(r *Reserved) Spool {
	s.reserved = r
	return s
}

// create returns the file for large content.
func (s Spool) create() (*os.File, error) {
	if s.inMemory {
		return memoryFile()
	}
	if path, _ := s.reserved.Room(); path != "" {
		if file, err := os.OpenFile(path, os.O_RDWR, 0); err == nil {
			s.reserved.path = ""
			return file, nil
		}
	}
	return os.CreateTemp(s.dir, savingPrefix)
}
