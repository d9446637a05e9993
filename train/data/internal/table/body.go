package table

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/starling-ml/starling/internal/charset"
)

// body reads the rows of a file with one quoting convention.
type body struct {
	Table
	request Request
	header  *header
	records *records
	// fallback is set if the reader has chosen to take double quotes for text. A value must then not start or end
	// with one.
	fallback bool

	names   []string // of the file's columns
	named   int      // columns up to the last that has a name
	columns []column // the inputs, then the label
	unread  []int    // the other columns

	firstRow    int  // its line
	firstIsText bool // it has no number
	rowNames    bool // each row starts with a cell that the header lacks
	excess      int  // empty cells by which each row is longer than the header

	unlabelled      int // rows that are left out for lack of a label
	firstUnlabelled place

	categories int // in all text columns

	decimals decimals
	classes  *classes // nil unless the label holds classes
	numbered int      // rows of a one-column table that start with their number
	unnamed  place    // the first value in a column without a name, other than the first
	joined   int      // the line of the first row that has several lines
	lastText []byte   // the first text of the last row in a column that is not read as numbers
	guessed  bool     // the reader has warned of a code page
}

// readAs makes a second pass.
func (f *file) readAs(r Request, q quoting) (*body, error) {
	b, err := f.begin(r, q)
	if err != nil {
		return nil, err
	}
	b.Values, b.Lines = make([]float64, 0, min(f.rows*b.Width, f.size)), make([]int32, 0, f.rows)
	if err := b.readRows(); err != nil {
		return nil, err
	}
	return b, b.finish(f)
}

// begin reads up to the first row.
func (f *file) begin(r Request, q quoting) (*body, error) {
	h, err := f.findHeader(r.names(), q)
	if err != nil {
		return nil, err
	}
	b := &body{Table: Table{Name: f.name}, request: r, header: h, fallback: q.mark != '"' && r.Format.Quote == ""}
	if err := b.locate(f); err != nil {
		return nil, err
	}
	b.Width, b.Separator = len(b.columns), h.separator
	if (f.rows-1)*b.Width > MaxCells {
		return nil, fmt.Errorf("%s: %d rows of %d columns are more cells than the limit of %d: use a part of it",
			f.name, f.rows-1, b.Width, MaxCells)
	}
	b.decimals.others = make([]otherCells, len(b.names))
	if r.Label != nil && !r.Label.Regression {
		b.classes = newClasses(r.Label.Classes)
	}
	in, err := f.lines()
	for err == nil && in.number < h.line-1 {
		_, err = in.next()
	}
	b.records = &records{in: in, separator: h.separator, quoting: q}
	if err == nil {
		err = b.records.next() // the header
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.name, err)
	}
	return b, nil
}

func (b *body) readRows() error {
	r := b.records
	for {
		err := r.next()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case malformed(err):
			return &misfit{errors.New(b.at(r.line, "%v", err)), r.line}
		case err != nil:
			return fmt.Errorf("%s:%d: %w", b.Name, r.line, err)
		}
		// pandas writes a missing value as "" if the table has one column.
		if r.filled() == 0 && (r.quoted == 0 || !b.emptyIsGap()) {
			blank := len(r.cells) == 1 && len(b.names) > 1
			b.Empty = append(b.Empty, EmptyRow{Line: int32(r.line), Blank: blank})
			continue
		}
		if b.joined == 0 && r.in.number > r.line {
			b.joined = r.line
		}
		if err := b.checkWidth(); err != nil {
			return &misfit{err, r.line}
		}
		if err := b.readRow(); err != nil {
			return err
		}
	}
}

// emptyIsGap reports whether an empty row is a missing value, as it is in a table of one column.
func (b *body) emptyIsGap() bool { return len(b.names) == 1 && b.Width == 1 && b.request.Gaps }

// checkWidth checks that the cells of the current record line up with the header. All rows must exceed it equally,
// because a separator inside one unquoted cell would shift the cells after it.
func (b *body) checkWidth() error {
	r := b.records
	if b.firstRow == 0 {
		b.firstRow, b.firstIsText = r.line, !r.hasNumber()
		// R's write.table quotes the row names, which are numbers by default, and gives them no header cell.
		b.rowNames = b.header.quoted && len(r.cells) == len(b.names)+1 && r.firstQuoted && r.quoted < r.filled()
		if b.rowNames && len(r.cells[len(b.names)]) == 0 && !parseNumber(r.cells[0]).ok() {
			return errors.New(b.at(r.line, "the row has one cell more than the header, either a row name at the start or "+
				"an empty cell at the end: add a separator at that side of the header"))
		}
	}
	if b.rowNames {
		r.cells = slices.Delete(r.cells, 0, 1)
	}
	beyond := r.cells[min(len(r.cells), len(b.names)):]
	if b.firstRow == r.line {
		b.excess = len(beyond)
	}
	hasText := func(cell []byte) bool { return len(cell) > 0 }
	if len(r.cells) >= b.named && len(beyond) == b.excess && !slices.ContainsFunc(beyond, hasText) {
		return nil
	}
	hint := fmt.Sprintf("put quotes around a cell that contains %q, or give every column a name, row names too",
		r.separator)
	if len(r.cells) < b.named {
		hint = "complete the row, or delete it if it is a note"
	} else if len(beyond) < b.excess {
		hint = fmt.Sprintf("line %d has %d: %s", b.firstRow, len(b.names)+b.excess, hint)
	}
	text := bytes.Join(r.cells, []byte{r.separator})
	if bytes.IndexByte(text, 0) >= 0 {
		hint = "the line has " + charset.ZeroBytes
	}
	return errors.New(b.at(r.line, "%d cells, but the header names %d columns, in %s: %s",
		len(r.cells), b.named, quote(text), hint))
}

// readRow appends the values of the current record.
func (b *body) readRow() error {
	if b.emptyIsGap() {
		for _, empty := range b.Empty {
			b.Values, b.Lines = append(b.Values, math.NaN()), append(b.Lines, empty.Line)
		}
		b.Empty = nil
	}
	if b.request.Gaps && b.lacksLabel() {
		if b.unlabelled++; b.unlabelled == 1 {
			b.firstUnlabelled = b.place(b.columns[b.Width-1].index)
		}
		return nil
	}
	for i := range b.columns {
		v, err := b.value(&b.columns[i], b.request.Label != nil && i == b.Width-1)
		if err != nil {
			return err
		}
		b.Values = append(b.Values, v)
	}
	b.Lines = append(b.Lines, int32(b.records.line))
	b.consultOthers()
	b.noteOthers()
	b.noteNumbering()
	return nil
}

// lacksLabel reports whether the label of the current record is missing.
func (b *body) lacksLabel() bool {
	if b.request.Label == nil {
		return false
	}
	cell := b.records.cells[b.columns[b.Width-1].index]
	if b.classes == nil {
		return missing(cell) || placeholder(cell)
	}
	_, listed := b.classes.index[string(cell)]
	return !listed && missing(cell)
}

// value returns the value of a column in the current record, and NaN for a missing input.
func (b *body) value(c *column, label bool) (float64, error) {
	cell := b.records.cells[c.index]
	if b.fallback && len(cell) > 0 && (cell[0] == '"' || cell[len(cell)-1] == '"') {
		return 0, &misfit{error: errOpenQuote} // the error of the first convention is reported instead
	}
	if label && b.classes != nil {
		i, err := b.class(c.index)
		return float64(i), err
	}
	if c.text != nil {
		i, err := b.category(c)
		return float64(i), err
	}
	if missing(cell) || placeholder(cell) {
		if c.gap.line == 0 {
			c.gap = b.place(c.index)
		}
		if c.dash.line == 0 && string(cell) == "-" {
			c.dash = b.place(c.index)
		}
		return math.NaN(), nil
	}
	n := parseNumber(cell)
	if !n.ok() {
		err := b.wrongAt(b.place(c.index), "%s %s", quote(decode(cell)), b.whyNoNumber(c.index, label))
		return 0, &notNumber{err, b.records.quoting}
	}
	if n.currency != 0 && c.sign == 0 {
		c.sign, c.currency = n.currency, b.place(c.index)
	} else if n.currency != 0 && n.currency != c.sign {
		return 0, b.wrongAt(b.place(c.index), "%s has another currency than %s: convert it", quote(decode(cell)), c.currency)
	}
	v := b.resolve(n, c)
	if math.Abs(v) > math.MaxFloat32 {
		return 0, b.wrongAt(b.place(c.index), "%s is not a finite 32-bit number: fill it in or drop the row", quote(cell))
	}
	c.values++
	return v, nil
}
