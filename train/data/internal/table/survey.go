package table

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding"

	"github.com/starling-ml/starling/internal/charset"
)

// headSize is the length of the text in which the header must start.
const headSize = 256 << 10

// file is a table file after the first pass.
type file struct {
	name   string
	unpack func() (io.Reader, error)
	ended  func() error

	encoding encoding.Encoding // of the whole file; nil: Unicode, or unknown
	codePage string            // the name of encoding

	head       []byte // the first lines
	rows, size int    // lines that are not blank, and their bytes
	unicode    bool   // all text is valid UTF-8
	// The text contains ", \" or '.
	doubles, escapes, singles bool
}

// survey makes the first pass.
func survey(ctx context.Context, name string, content *io.SectionReader, r Request) (*file, error) {
	f := &file{name: name, ended: ctx.Err, unicode: true}
	f.unpack = func() (io.Reader, error) {
		plain, err := unpack(content)
		return Limit(ctx, plain), err
	}
	in, err := f.lines()
	if err != nil {
		return nil, err
	}
	for {
		line, err := in.next()
		switch {
		case errors.Is(err, io.EOF):
			return f, f.chooseEncoding(r)
		case err != nil:
			return nil, err
		case in.number > MaxRows+1:
			return nil, fmt.Errorf("more rows than the limit of %d: use a part of it", MaxRows)
		}
		before := f.size
		if f.note(line); before < large && f.size >= large {
			if err := f.measure(); err != nil {
				return nil, err
			}
		}
	}
}

// large is the size at which the first pass stops to measure the whole file.
const large = MaxBytes / 16

// measure checks the size after decompression, which is several times faster than decoding the text.
func (f *file) measure() error {
	plain, err := f.unpack()
	if err == nil {
		_, err = io.Copy(io.Discard, plain)
	}
	return err
}

func (f *file) note(line []byte) {
	if len(f.head) < headSize {
		f.head = append(append(f.head, line...), '\n')
	}
	if len(line) == 0 {
		return
	}
	f.rows++
	f.size += len(line) + 1
	f.unicode = f.unicode && utf8.Valid(line)
	f.singles = f.singles || bytes.IndexByte(line, '\'') >= 0
	if bytes.IndexByte(line, '"') >= 0 {
		f.doubles = true
		f.escapes = f.escapes || bytes.Contains(line, []byte(`\"`))
	}
}

// lines starts a pass.
func (f *file) lines() (*lines, error) {
	plain, err := f.unpack()
	if err != nil {
		return nil, err
	}
	buffered := bufio.NewReader(plain)
	head, err := buffered.Peek(signatureSize)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	if err := binary(head); err != nil {
		return nil, err
	}
	text := charset.NewReader(buffered)
	if f.encoding != nil {
		text = f.encoding.NewDecoder().Reader(text)
	}
	return newLines(text), nil
}

// quotings returns the conventions that may read the file differently, the most common first.
func (f *file) quotings(only string) []quoting {
	var possible []quoting
	for i, seen := range []bool{true, f.escapes, f.singles, f.doubles} {
		if q := quotings[i]; q.name == only || only == "" && seen {
			possible = append(possible, q)
		}
	}
	return possible
}
