package host

import (
	"io"
	"os"
	"slices"
)

// OpenLines opens a peer's output for the lines of its agent. Each Write begins on a new line, because a progress bar
// of the script never ends its own.
func OpenLines(name string) (io.WriteCloser, error) {
	file, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600) //nolint:gosec // the keeper names it
	if err != nil {
		return nil, err
	}
	return lineWriter{file}, nil
}

type lineWriter struct{ file *os.File }

func (w lineWriter) Write(line []byte) (int, error) {
	last := []byte{'\n'}
	if info, err := w.file.Stat(); err == nil {
		_, _ = w.file.ReadAt(last, info.Size()-1) // fails for an empty file
	}
	if last[0] == '\n' {
		return w.file.Write(line)
	}
	n, err := w.file.Write(slices.Concat([]byte{'\n'}, line))
	return max(n-1, 0), err
}

func (w lineWriter) Close() error { return w.file.Close() }
