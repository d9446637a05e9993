// Package table reads tables of numbers and categories from delimited text, as spreadsheets, pandas and R write it.
// Training and prediction both use it; start reading at [Read].
//
// The reader passes over a file at least twice. The first pass checks the limits and the encoding and stores almost
// nothing. The names of the requested columns then identify the header and its separator. The second pass reads the
// rows, whose cells decide the decimal mark. A file whose quotes do not fit one convention is read again with the next.
// So is one that turns out to have text columns, once a further pass has found them.
package table

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
)

// Request says which columns to read.
type Request struct {
	Format  Format
	Columns []string // the inputs in order; nil with a Label: all other columns
	Gaps    bool     // a missing input is NaN, and a row without a label is left out; otherwise both are errors
	Label   *Label   // nil if the table has only inputs
	Ignore  []string // columns that are not among "all other columns"
	Text    []string // inputs that hold categories
	Detect  bool     // with a Label: so do those in which most values are words

	detected map[int]bool // by place in the file
}

// Label describes the column that the model predicts.
type Label struct {
	Name       string
	Regression bool     // it holds numbers, not names of classes
	Classes    []string // in order; nil: those of the file, sorted
	Partial    bool     // the model's classes may differ: one is enough, and the file may add to Classes
}

// Table is the content of the requested columns.
type Table struct {
	Name     string
	Columns  []string   // the inputs
	Classes  []string   // nil unless the label holds classes
	Width    int        // values in a row: the inputs, then the label or its class index if there is one
	Values   []float64  // row-major
	Lines    []int32    // the line of each row
	Empty    []EmptyRow // between the header and the last row
	Dialect  string     // describes how the file differs from plain CSV
	Warnings []string

	// Categories has an element for each input. It is nil for numbers, and otherwise lists the values in their
	// Canonical form, with "" for a missing one. Values then holds an index into that list.
	Categories [][]string

	Separator    byte
	DecimalComma bool // the cells or the separator show it
}

// EmptyRow is a row without any text.
type EmptyRow struct {
	Line int32
	// Blank means that the line lacks the table's separators too. CSV libraries skip it, and spreadsheets show it.
	Blank bool
}

// Len returns the number of rows.
func (t *Table) Len() int { return len(t.Lines) }

// Row returns the values of a row.
func (t *Table) Row(i int) []float64 { return t.Values[i*t.Width : (i+1)*t.Width : (i+1)*t.Width] }

// At returns a value.
func (t *Table) At(row, column int) float64 { return t.Values[row*t.Width+column] }

// Read reads a file or a pipe until the context ends. Errors name the file, the line and the column.
func Read(ctx context.Context, path string, r Request) (*Table, error) {
	if err := r.Format.Validate(); err != nil {
		return nil, err
	}
	content, done, err := open(ctx, path)
	if err != nil {
		return nil, fmt.Errorf("read table: %w", err)
	}
	defer done()
	return read(ctx, filepath.Base(path), content, r)
}

func read(ctx context.Context, name string, content *io.SectionReader, r Request) (*Table, error) {
	f, err := survey(ctx, name, content, r)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	t, err := f.read(r)
	if text, ok := errors.AsType[*notNumber](err); ok && r.Detect {
		if r.detected = f.findText(r, text.quoting); len(r.detected) > 0 {
			return f.read(r)
		}
	}
	return t, err
}

// read tries the quoting conventions in turn. If none fits, it returns the error of the one that got furthest.
func (f *file) read(r Request) (*Table, error) {
	var furthest *misfit
	for _, q := range f.quotings(r.Format.Quote) {
		b, err := f.readAs(r, q)
		var m *misfit
		switch {
		case err == nil && b.joined > 0 && r.Format.Quote == "":
			return f.unlessLiteral(r, b)
		case err == nil:
			return &b.Table, nil
		case !errors.As(err, &m):
			return nil, err
		case furthest == nil || m.line > furthest.line:
			furthest = m
		}
	}
	return nil, furthest
}

// unlessLiteral returns a table with a cell of several lines, unless each of its lines is also a complete row. Stray
// quotes, such as ditto marks, would otherwise hide the rows between them.
func (f *file) unlessLiteral(r Request, quoted *body) (*Table, error) {
	literal, err := f.readAs(r, noQuotes)
	if err != nil || literal.Len() == quoted.Len() {
		return &quoted.Table, f.ended()
	}
	return nil, fmt.Errorf("%s:%d: a quote either opens a cell of several lines, which gives %d rows, or is plain text, "+
		"which gives %d: set %s to %s or %s", f.name, quoted.joined, quoted.Len(), literal.Len(),
		r.Format.setting("quote"), quoted.records.quoting.name, noQuotes.name)
}

// misfit is an error that another quoting convention may not have.
type misfit struct {
	error
	line int // 0: before the first row
}

// names returns the columns that the header must have.
func (r Request) names() []string {
	if r.Label == nil {
		return r.Columns
	}
	return append(slices.Clone(r.Columns), r.Label.Name)
}
