package subprocess

import (
	"io"
	"os"
	"strings"
	"sync"
)

// tailBytes is the length of a tail, which is enough for an error message.
const tailBytes = 4 << 10

// ReadTail returns the last few kilobytes of a file.
func ReadTail(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	_, _ = file.Seek(-tailBytes, io.SeekEnd) // a shorter file is read from its start
	text, err := io.ReadAll(io.LimitReader(file, tailBytes))
	return string(text), err
}

// LastLines returns at most n lines from the end of a text, without the space around the text.
func LastLines(text string, n int) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}

// tailWriter forwards a child's output and keeps its end.
type tailWriter struct {
	next io.Writer

	mu   sync.Mutex
	text []byte // the last bytes written; len(text) <= tailBytes
}

// Write implements io.Writer. It never fails: an error would close the child's output, and so end the child.
func (t *tailWriter) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.text = append(t.text, p...)
	t.text = t.text[max(0, len(t.text)-tailBytes):]
	_, _ = t.next.Write(p)
	return len(p), nil
}

// String returns the bytes that the writer has kept.
func (t *tailWriter) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(t.text)
}
