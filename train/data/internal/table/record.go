package table

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
)

// quoting is a convention for cells that contain separators or line breaks.
type quoting struct {
	name      string
	mark      byte // starts and ends such a cell, and is doubled inside it
	backslash bool // a backslash also escapes the mark, as in the output of R's write.table and of Spark
}

// absent is a byte that no line contains: the separator of a table with one column, and the mark of noQuotes.
const absent = '\n'

var (
	noQuotes = quoting{name: "none", mark: absent}
	quotings = []quoting{{"double", '"', false}, {"backslash", '"', true}, {"single", '\'', false}, noQuotes}
)

var (
	errOpenQuote  = errors.New("a quote opens a cell and is never closed: close or remove it")
	errAfterQuote = errors.New("text follows the quote that closes a cell: write a quote inside a cell twice")
	errColumns    = fmt.Errorf("more columns than the limit of %d: use a part of them", MaxColumns)
)

// records splits lines into cells. It replaces encoding/csv, which skips blank lines and knows one convention.
type records struct {
	in        *lines
	separator byte // a space stands for any run of spaces and tabs
	quoting   quoting

	line        int      // on which the current record starts
	cells       [][]byte // without surrounding space; valid until the next record
	quoted      int      // number of quoted cells
	firstQuoted bool

	text []byte // the cells of a record that has quotes
	ends []int  // of each cell in text
}

// next reads a record. It returns io.EOF after the last.
func (r *records) next() error {
	line, err := r.in.next()
	if err != nil {
		return err
	}
	r.line, r.cells, r.quoted, r.firstQuoted = r.in.number, r.cells[:0], 0, false
	if r.separator == ' ' || bytes.IndexByte(line, r.quoting.mark) >= 0 {
		return r.unquote(line)
	}
	for len(r.cells) < MaxColumns {
		end := bytes.IndexByte(line, r.separator)
		if end < 0 {
			r.cells = append(r.cells, bytes.TrimSpace(line))
			return nil
		}
		r.cells, line = append(r.cells, bytes.TrimSpace(line[:end])), line[end+1:]
	}
	return errColumns
}

// unquote splits a record that may have quoted cells. A quote inside a cell that does not start with one is text.
func (r *records) unquote(line []byte) (err error) {
	r.text, r.ends = r.text[:0], r.ends[:0]
	for more := true; more; {
		if len(r.ends) == MaxColumns {
			return errColumns
		}
		line = r.skipSpace(line)
		quoted := len(line) > 0 && line[0] == r.quoting.mark
		if quoted {
			r.quoted, r.firstQuoted = r.quoted+1, r.firstQuoted || len(r.ends) == 0
			if line, err = r.readQuoted(line[1:]); err != nil {
				return err
			}
		}
		var cell []byte
		cell, line, more = r.cut(line)
		if quoted && len(bytes.TrimSpace(cell)) > 0 {
			return errAfterQuote
		}
		r.text = append(r.text, cell...)
		r.ends = append(r.ends, len(r.text))
	}
	start := 0
	for _, end := range r.ends {
		r.cells, start = append(r.cells, bytes.TrimSpace(r.text[start:end])), end
	}
	return nil
}

func (r *records) skipSpace(line []byte) []byte {
	for len(line) > 0 && (line[0] == ' ' || line[0] == '\t' && r.separator != '\t') {
		line = line[1:]
	}
	return line
}

// cut splits a line at its first separator.
func (r *records) cut(line []byte) (cell, rest []byte, more bool) {
	if r.separator != ' ' {
		return bytes.Cut(line, []byte{r.separator})
	}
	end := bytes.IndexAny(line, " \t")
	if end < 0 {
		return line, nil, false
	}
	rest = r.skipSpace(line[end:])
	return line[:end], rest, len(rest) > 0
}

// readQuoted appends the content of a quoted cell to r.text, and returns what follows it on its last line.
func (r *records) readQuoted(line []byte) (rest []byte, err error) {
	mark := r.quoting.mark
	for len(r.text) <= maxRecord {
		for i := 0; i < len(line); i++ {
			c, hasNext := line[i], i+1 < len(line)
			switch {
			case c == mark && hasNext && line[i+1] == mark,
				c == '\\' && r.quoting.backslash && hasNext && (line[i+1] == mark || line[i+1] == '\\'):
				i++
			case c == mark:
				return line[i+1:], nil
			}
			r.text = append(r.text, line[i])
		}
		r.text = append(r.text, '\n')
		if line, err = r.in.next(); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, err
		}
	}
	return nil, errOpenQuote
}

// filled returns the number of cells that have text.
func (r *records) filled() int {
	n := 0
	for _, cell := range r.cells {
		if len(cell) > 0 {
			n++
		}
	}
	return n
}

func (r *records) hasNumber() bool {
	return slices.ContainsFunc(r.cells, func(cell []byte) bool { return parseNumber(cell).ok() })
}

// malformed reports whether an error of next is about quotes.
func malformed(err error) bool { return errors.Is(err, errOpenQuote) || errors.Is(err, errAfterQuote) }
