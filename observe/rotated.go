package observe

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/starling-ml/starling/internal/disk"
	"github.com/starling-ml/starling/internal/logname"
)

// rotatingFile is a file that is closed and renamed with a number when it exceeds a size. It is not safe for concurrent
// use.
type rotatingFile struct {
	path   string
	limit  int64
	keep   int
	header []byte // first line of every file: a copy of run.start
	file   *os.File
	size   int64
	torn   bool   // the last write may have ended inside a line
	held   []byte // lines that wait while the file cannot be opened

	// Tests replace these.
	openFile func(path string, flag int, mode os.FileMode) (*os.File, error)
	rename   func(from, to string) error
}

// maxHeld bounds rotatingFile.held.
const maxHeld = 4 << 20

func openRotatingFile(path string, limit int64, keep int) (*rotatingFile, error) {
	r := &rotatingFile{path: path, limit: limit, keep: keep, openFile: os.OpenFile, rename: os.Rename}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, fmt.Errorf("open event log: %w", err)
	}
	if err := r.open(); err != nil {
		return nil, err
	}
	return r, nil
}

func (r *rotatingFile) open() error {
	file, err := r.openFile(r.path, os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o644)
	if err != nil {
		return fmt.Errorf("open event log: %w", err)
	}
	info, err := file.Stat()
	last := []byte{'\n'}
	if err == nil && info.Size() > 0 {
		_, err = file.ReadAt(last, info.Size()-1)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("open event log: %w", err), file.Close())
	}
	r.file, r.size = file, info.Size()
	r.torn = last[0] != '\n' // the process that wrote it was killed
	return nil
}

// write appends whole lines.
func (r *rotatingFile) write(lines []byte) error {
	if r.file != nil && r.limit > 0 && r.size > 0 && r.size+int64(len(lines)) > r.limit {
		r.rotate()
	}
	if r.file == nil {
		if err := r.open(); err != nil {
			if len(r.held)+len(lines) > maxHeld {
				return err
			}
			r.held = append(r.held, lines...)
			return nil
		}
		lines, r.held = append(r.held, lines...), nil
		if r.size == 0 && !bytes.HasPrefix(lines, r.header) {
			lines = append(slices.Clone(r.header), lines...)
		}
	}
	if r.torn {
		lines = append([]byte{'\n'}, lines...)
	}
	n, err := r.file.Write(lines)
	r.size += int64(n)
	r.torn = err != nil && (n > 0 || r.torn)
	return err
}

// rotate closes the current file, numbers it and deletes old ones. Windows neither renames nor deletes a file that any
// process has open. The file then grows beyond the limit, or the old one stays, until a later call succeeds.
func (r *rotatingFile) rotate() {
	closed, err := logname.List(r.path)
	if err != nil {
		return
	}
	next := 1
	if len(closed) > 0 {
		next = closed[len(closed)-1] + 1
	}
	_ = r.file.Close() // writes are not buffered, so no line is lost
	r.file = nil
	if r.rename(r.path, logname.Rotated(r.path, next)) != nil {
		return
	}
	for ; r.keep > 0 && len(closed) >= r.keep; closed = closed[1:] {
		_ = os.Remove(logname.Rotated(r.path, closed[0]))
	}
}

func (r *rotatingFile) close() error {
	if r.file == nil {
		if err := r.write(nil); err != nil || r.file == nil {
			return errors.Join(err, fmt.Errorf("event log %s cannot be opened: its last events are lost", r.path))
		}
	}
	err := disk.Sync(r.file)
	if closeErr := r.file.Close(); err == nil {
		err = closeErr
	}
	if err != nil {
		return fmt.Errorf("close event log %s: %w", r.path, err)
	}
	return nil
}
