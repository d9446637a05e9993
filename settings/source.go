package settings

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/starling-ml/starling/internal/charset"
	"github.com/starling-ml/starling/internal/disk"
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

const (
	// maxFile bounds the size of a file in UTF-8.
	maxFile = 256 << 10
	// maxEncoded is more than maxFile in any encoding: a line end has eight bytes in UTF-32.
	maxEncoded = 8 * (maxFile + 2)
)

// Open reads files and converts them to UTF-8; "-" is standard input.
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
			return nil, disk.HintExtension(name, errors.Unwrap(err)) // the caller adds the name
		}
		defer file.Close()
		in = file
	}
	text, err := io.ReadAll(io.LimitReader(in, maxEncoded))
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		err = failed.Err // as above
	}
	if err != nil {
		return nil, err
	}
	return charset.Decode(text)
}

// source is a file, flag or environment variable.
type source struct {
	name     string
	lines    [][]rune // of a file
	codePage bool     // the file is not valid UTF-8
	order    int      // of the layer
}

// position is a place in a source; line and column count from 1 and are 0 outside files.
type position struct {
	source       *source
	line, column int
	text         string // the key or scalar there, for hints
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

func (s *source) start() position { return position{source: s, line: 1, column: 1} }

// miscoded reports whether the lexer has replaced bytes of text that were not UTF-8.
func (s *source) miscoded(text string) bool {
	return s.codePage && strings.ContainsRune(text, utf8.RuneError)
}

// blankIndent matches the tabs and no-break spaces of a line that is otherwise empty or a comment. The lexer refuses
// them.
var blankIndent = regexp.MustCompile(`(?m)^[\t\x{a0}][\t \x{a0}]*(#|$)`)

// file parses the file of a layer.
func (p *sourceParser) file(f File, order int) *node {
	p.source = &source{name: f.Name, order: order}
	text, err := charset.Decode(f.Text)
	if err != nil {
		p.fail(p.source.start(), err.Error(), "")
		return nil
	}
	if len(text) > maxFile {
		p.fail(p.source.start(), fmt.Sprintf("larger than %d KiB", maxFile>>10),
			"is this the right file? edges fit a topology file")
		return nil
	}
	p.source.codePage = !utf8.Valid(text)
	for line := range bytes.SplitSeq(text, []byte("\n")) {
		p.source.lines = append(p.source.lines, bytes.Runes(bytes.TrimRight(line, " ")))
	}
	return p.document(string(blankIndent.ReplaceAll(text, []byte("$1"))))
}
