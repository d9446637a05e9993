package table

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
)

// totalWord matches the cell that starts a row of totals.
var totalWord = regexp.MustCompile(
	`(?i)^((grand |sub)?total[es]?|sum|summe|somme|suma|gesamt\w*|totaal|итого|合计|合計):?$`)

// noteOthers examines the cells of the current record that are not read, for the checks of a training table.
func (b *body) noteOthers() {
	b.lastText = b.lastText[:0]
	for _, column := range b.unreadCells() {
		if len(b.records.cells[column]) == 0 {
			continue
		}
		if len(b.lastText) == 0 {
			b.lastText = append(b.lastText, b.records.cells[column]...)
		}
		if b.unnamed.line == 0 && column > 0 && b.names[column] == "" {
			b.unnamed = b.place(column)
		}
	}
	for i := 0; i < len(b.columns) && b.categories > 0 && len(b.lastText) == 0; i++ {
		if c := &b.columns[i]; c.text != nil {
			b.lastText = append(b.lastText, b.records.cells[c.index]...)
		}
	}
}

// checkTotals finds a last row whose numbers are the sums of their columns. That can be chance, so the row is refused
// only if it also calls itself a total.
func (b *body) checkTotals() error {
	const fewest, rounding = 4, 1e-4
	last, sums, others := b.Len()-1, 0, 0
	if b.Len() < fewest {
		return nil
	}
	numeric := b.Width
	if b.classes != nil {
		numeric--
	}
	total := make([]float64, numeric)
	for row := range last {
		for i := range total {
			if v := b.At(row, i); !math.IsNaN(v) {
				total[i] += v
			}
		}
	}
	for i, sum := range total {
		if b.columns[i].text != nil {
			continue
		}
		if v := b.At(last, i); v != 0 && math.Abs(v-sum) <= rounding*math.Abs(sum) {
			sums++
		} else if v != 0 && !math.IsNaN(v) {
			others++
		}
	}
	const text = "the row holds the sums of the rows above it: delete it if it is a row of totals"
	switch {
	case sums > 0 && totalWord.MatchString(decode(b.lastText)):
		return fmt.Errorf("%s:%d: %s", b.Name, b.Lines[last], text)
	case sums > others:
		b.warn(int(b.Lines[last]), text)
	}
	return nil
}

var (
	// identifier matches the usual names of a column that numbers the rows.
	identifier = regexp.MustCompile(`(?i:(^|[ _.])(id|index|idx|nr|no|row|#))$|[a-z]I[dD]$|^X$`)
	// savedIndex matches what pandas and readr call an unnamed index after they have read it.
	savedIndex = regexp.MustCompile(`^(Unnamed: 0(\.\d+)?|\.\.\.1)$`)
)

// warnOfRowNumbers reports inputs of different whole numbers that are consecutive, nearly so, or named like an ID. A
// model learns the order of the file from such a column.
func (b *body) warnOfRowNumbers() {
	const fewest = 5
	var found []string
	values := make([]float64, 0, b.Len())
	for i, c := range b.inputs() {
		if c.text != nil {
			continue
		}
		if savedIndex.MatchString(c.name) {
			found = append(found, c.name)
			continue
		}
		values = values[:0]
		for row := 0; row < b.Len() && b.At(row, i) == math.Trunc(b.At(row, i)); row++ {
			values = append(values, b.At(row, i))
		}
		if len(values) < max(b.Len(), fewest) {
			continue
		}
		count, span := float64(len(values)), slices.Max(values)-slices.Min(values)+1
		if span < count || span > count && !(span < 2*count && slices.IsSorted(values)) &&
			!identifier.MatchString(c.name) {
			continue
		}
		slices.Sort(values)
		if len(slices.Compact(values)) == b.Len() {
			found = append(found, c.name)
		}
	}
	if found != nil {
		b.warn(b.header.line, "column %s only numbers the rows, and the model learns from it; name the columns to learn "+
			"from in train.task.columns", QuoteSome(found))
	}
}

// noteNumbering counts the rows of a table with one column that start with their number, from 0 or from 1, and a space
// or a comma. The number may be a row name for which the header has no cell.
func (b *body) noteNumbering() {
	if b.Separator != absent {
		return
	}
	cell := b.records.cells[0]
	end := leadingDigits(cell)
	n, err := strconv.Atoi(string(cell[:end]))
	if err == nil && end < len(cell) && (cell[end] == ' ' || cell[end] == ',') && (n == b.Len() || n == b.Len()-1) {
		b.numbered++
	}
}

// warnOfCells reports cells that have a second meaning.
func (b *body) warnOfCells() {
	if b.numbered > 1 && b.numbered == b.Len() && b.categories == 0 {
		b.warn(b.firstRow, "the row is read as the one number %v; if rows start with a row number, name that column "+
			"in the header", b.Values[0])
	}
	if i := slices.IndexFunc(b.columns, func(c column) bool { return c.dash.line > 0 }); i >= 0 {
		b.warn(b.columns[i].dash.line, `column %s: "-" is read as no value; if it is the zero of an accounting format, `+
			"format the column as numbers", quote(b.columns[i].name))
	}
}
