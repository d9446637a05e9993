package tensorboard

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/starling-ml/starling/internal/logname"
	"github.com/starling-ml/starling/testnet/eventlog"
)

// tail reads an event log as it grows. It keeps no file open between reads, which on Windows would prevent rotation.
type tail struct {
	path    string          // of the current file
	rotated map[string]bool // files that were read
	file    fs.FileInfo     // the current file at the last read
	head    [128]byte       // its first bytes, which include a time
	offset  int64
}

// read calls each for the events that were added since the last call. After a rotation it repeats earlier ones.
func (t *tail) read(each func(eventlog.Line) error) error {
	// The current file is opened before the others are listed, so that a rotation in between hides no event.
	current, err := os.Open(t.path)
	if err == nil {
		defer current.Close()
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	numbers, err := logname.List(t.path)
	if err != nil {
		return ignoreMissing(err)
	}
	for _, n := range numbers {
		path := logname.Rotated(t.path, n)
		if t.rotated[path] {
			continue
		}
		t.rotated[path], t.offset = true, 0
		log := eventlog.Log{Files: []string{path}}
		if err := ignoreMissing(log.Read(each, nil)); err != nil {
			return err
		}
	}
	if current == nil {
		return nil
	}
	return t.readCurrent(current, each)
}

// ignoreMissing drops the error for a file that its writer has deleted since it was listed.
func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func (t *tail) readCurrent(file *os.File, each func(eventlog.Line) error) error {
	info, err := file.Stat()
	if err != nil {
		return err
	}
	head := t.head
	if _, err := file.ReadAt(t.head[:], 0); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if !os.SameFile(info, t.file) || info.Size() < t.offset || head != t.head {
		t.offset = 0 // the file was replaced or overwritten
	}
	start := t.offset
	end, err := lastLineEnd(file, start, info.Size())
	if err != nil || end == start {
		return err
	}
	t.file, t.offset = info, end
	_, err = eventlog.Scan(io.NewSectionReader(file, start, end-start), each)
	if !errors.Is(err, eventlog.ErrNoLog) {
		return err
	}
	if start > 0 { // the only new line is the incomplete one of a killed agent
		return nil
	}
	return fmt.Errorf("%s: %w", t.path, err)
}

// lastLineEnd returns the offset after the last newline between start and end, or start if there is none.
func lastLineEnd(file io.ReaderAt, start, end int64) (int64, error) {
	var buffer [4096]byte
	for end > start {
		chunk := buffer[:min(end-start, int64(len(buffer)))]
		end -= int64(len(chunk))
		n, err := file.ReadAt(chunk, end)
		if err != nil && !errors.Is(err, io.EOF) {
			return 0, err
		}
		if i := bytes.LastIndexByte(chunk[:n], '\n'); i >= 0 {
			return end + int64(i) + 1, nil
		}
	}
	return start, nil
}
