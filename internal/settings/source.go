package settings

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// Sources lists the layers of a configuration. From lowest to highest precedence they are the defaults, Files in
// order, Environ, Set and Overrides.
type Sources struct {
	Files []File
	// Environ is the result of os.Environ, or nil. A non-empty STARLING_A__B_C sets a.b_c, and ${NAME} is substituted
	// in files.
	Environ []string
	// Reserved lists variables that start with STARLING_ but are not configuration keys.
	Reserved []string
	// Set holds key=value pairs, as in --set train.lr=0.1.
	Set []string
	// Overrides are values of dedicated flags and of sweeps.
	Overrides []Override
	// Version is the required format version, or 0 for an unversioned format.
	Version int
	// DenyWarnings turns warnings into errors.
	DenyWarnings bool
}

// File is a file that has been read.
type File struct {
	Name string
	Text []byte
}

// Override sets one value. Origin, such as "--listen", names its source in messages.
type Override struct {
	Origin, Path, Value string
	// Tree replaces Value if it is not zero, and keeps its own source position.
	Tree Tree
}

// maxFile bounds the size of a file, because parsing can take quadratic time.
const maxFile = 256 << 10

// Open reads files; "-" is standard input.
func Open(names ...string) ([]File, error) {
	var files []File
	for _, name := range names {
		text, err := read(name)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", name, err)
		}
		files = append(files, File{Name: name, Text: text})
	}
	return files, nil
}

func read(name string) ([]byte, error) {
	in := os.Stdin
	if name != "-" {
		file, err := os.Open(name)
		if err != nil {
			return nil, errors.Unwrap(err) // the caller adds the name
		}
		defer file.Close()
		in = file
	}
	text, err := io.ReadAll(io.LimitReader(in, maxFile+1))
	var failed *fs.PathError
	if errors.As(err, &failed) {
		err = failed.Err // as above
	}
	return bytes.TrimPrefix(text, byteOrderMark), err
}

// byteOrderMark is written at the start of a file by some editors.
var byteOrderMark = []byte("\ufeff")

// source is a file, flag or environment variable.
type source struct {
	name  string
	lines []string // of a file
	order int      // of the layer
}

// position is a place in a source; line and column count from 1 and are 0 outside files.
type position struct {
	source       *source
	line, column int
}

// String returns "file:line", or the name of a source that is not a file.
func (p position) String() string {
	if p.line == 0 {
		return p.source.name
	}
	return fmt.Sprintf("%s:%d", p.source.name, p.line)
}

// folder returns the folder of the file, or "" for values from elsewhere.
func (p position) folder() string {
	if p.line == 0 || p.source.name == "-" {
		return ""
	}
	return filepath.Dir(p.source.name)
}

func newFile(f File, order int) *source {
	lines := strings.Split(string(f.Text), "\n")
	return &source{name: f.Name, lines: lines, order: order}
}
