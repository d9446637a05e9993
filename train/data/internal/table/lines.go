package table

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
)

const bufferSize = 64 << 10

// lines reads the lines of a text.
type lines struct {
	in     *bufio.Reader
	long   []byte // holds a line that is longer than the buffer
	number int    // of the last line
}

func newLines(r io.Reader) *lines {
	return &lines{in: bufio.NewReaderSize(&lineFeeds{r: r}, bufferSize)}
}

// next returns a line without its end, which is valid until the next call, or io.EOF.
func (l *lines) next() ([]byte, error) {
	line, err := l.in.ReadSlice('\n')
	if err != nil {
		l.long = append(l.long[:0], line...)
		for errors.Is(err, bufio.ErrBufferFull) && len(l.long) <= maxRecord {
			line, err = l.in.ReadSlice('\n')
			l.long = append(l.long, line...)
		}
		line = bytes.TrimSuffix(l.long, []byte("\x1a")) // the end-of-file character that copy /a appends
		if len(line) > maxRecord {
			return nil, fmt.Errorf("line %d is longer than the limit of %d MiB: check that the file is a table",
				l.number+1, maxRecord>>20)
		}
		if err != nil && (len(line) == 0 || !errors.Is(err, io.EOF)) {
			return nil, err
		}
	}
	l.number++
	if line[len(line)-1] == '\n' {
		line = line[:len(line)-1]
	}
	return line, nil
}

// lineFeeds turns "\r", "\r\n" and "\r\r\n" into "\n". Python's csv module writes the last of these on Windows.
type lineFeeds struct {
	r       io.Reader
	buffer  []byte
	ready   []byte // converted and not yet read
	returns int    // CRs that wait for the next byte
	err     error
}

func (f *lineFeeds) Read(p []byte) (int, error) {
	for len(f.ready) == 0 {
		if f.err != nil {
			return 0, f.err
		}
		var n int
		n, f.err = f.r.Read(p)
		if f.returns == 0 && bytes.IndexByte(p[:n], '\r') < 0 {
			return n, f.err
		}
		f.convert(p[:n])
	}
	n := copy(p, f.ready)
	f.ready = f.ready[n:]
	return n, nil
}

func (f *lineFeeds) convert(text []byte) {
	out := f.buffer[:0]
	for len(text) > 0 {
		if text[0] == '\r' {
			if f.returns++; f.returns > 2 {
				out, f.returns = append(out, '\n'), 2
			}
			text = text[1:]
			continue
		}
		if text[0] != '\n' {
			out = append(out, "\n\n"[:f.returns]...)
		}
		end := bytes.IndexByte(text, '\r')
		if end < 0 {
			end = len(text)
		}
		out, text, f.returns = append(out, text[:end]...), text[end:], 0
	}
	f.buffer, f.ready = out, out
}
