package table

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
)

// finish decides what depends on all rows.
func (b *body) finish(f *file) error {
	for len(b.Empty) > 0 && (b.Len() == 0 || b.Empty[len(b.Empty)-1].Line > b.Lines[b.Len()-1]) {
		b.Empty = b.Empty[:len(b.Empty)-1]
	}
	if b.header.above > 1 {
		b.warn(b.header.line, "this line is read as the header, so the rows of numbers above it are left out")
	}
	if err := b.settleDecimals(); err != nil {
		return err
	}
	if b.request.Label != nil {
		if err := b.finishTraining(); err != nil {
			return err
		}
	} else if err := b.refuseGaps(); err != nil {
		return err
	}
	for _, c := range b.inputs() {
		b.Columns = append(b.Columns, c.name)
	}
	b.Dialect = b.dialect(f)
	return nil
}

func (b *body) finishTraining() error {
	switch first := b.firstUnlabelled; {
	case b.Len() == 0 && b.unlabelled > 0:
		return b.wrongAt(first, "no row has a value: fill the column in, or name another in train.task.label")
	case b.Len() == 0:
		return fmt.Errorf("%s: a header and no rows", b.Name)
	case b.unlabelled > 0:
		b.warn(first.line, "column %s: rows without a value, such as %s, are left out: %d of %d",
			quote(first.column), quote(first.text), b.unlabelled, b.unlabelled+b.Len())
	}
	if err := b.checkTotals(); err != nil {
		return err
	}
	if b.request.Columns == nil {
		b.dropEmptyColumns()
		b.warnOfRowNumbers()
		if b.unnamed.line > 0 {
			b.warn(b.unnamed.line, "the column of %s has no name and is left out; name it to learn from it",
				quote(b.unnamed.text))
		}
	}
	if err := b.refuseGaps(); err != nil {
		return err
	}
	if b.classes != nil {
		return b.settleClasses()
	}
	return nil
}

func (b *body) inputs() []column {
	if b.request.Label != nil {
		return b.columns[:b.Width-1]
	}
	return b.columns
}

const orAllowGaps = ", or set train.task.missing to mean"

// refuseGaps returns an error about the first missing value that the request does not allow.
func (b *body) refuseGaps() error {
	var first place
	for _, c := range b.columns {
		if c.gap.line > 0 && !b.request.Gaps && (first.line == 0 || c.gap.line < first.line) {
			first = c.gap
		}
	}
	advice := ""
	if b.request.Label != nil {
		advice = orAllowGaps
	}
	switch {
	case first.line == 0:
		return nil
	case first.text == "":
		return b.wrongAt(first, "empty cell: fill it in or drop the row%s", advice)
	}
	return b.wrongAt(first, "%s is no value: fill it in or drop the row%s", quote(first.text), advice)
}

// dropEmptyColumns removes the inputs that have no value at all, unless there are no others. With Gaps they stay,
// because the files of other peers may have values in them.
func (b *body) dropEmptyColumns() {
	var keep []int
	var empty []string
	for i, c := range b.inputs() {
		if c.values > 0 {
			keep = append(keep, i)
		} else {
			empty = append(empty, c.name)
		}
	}
	if len(empty) == 0 || len(keep) == 0 || b.request.Gaps {
		return
	}
	b.warn(b.header.line, "columns without values are left out: %s", QuoteSome(empty))
	keep = append(keep, b.Width-1)
	values := b.Values[:0]
	for row := range b.Len() {
		for _, i := range keep {
			values = append(values, b.At(row, i))
		}
	}
	for to, from := range keep {
		b.columns[to] = b.columns[from]
	}
	b.Values, b.Width, b.columns = values, len(keep), b.columns[:len(keep)]
}

// totalWord matches the cell that starts a row of totals.
var totalWord = regexp.MustCompile(
	`(?i)^((grand |sub)?total[es]?|sum|summe|somme|suma|gesamt\w*|totaal|итого|合计|合計):?$`)

// noteOthers examines the cells of the current record that are not read, for the checks of a training table.
func (b *body) noteOthers() {
	b.lastText = b.lastText[:0]
	for _, column := range b.unread {
		if column >= len(b.records.cells) || len(b.records.cells[column]) == 0 {
			continue
		}
		if len(b.lastText) == 0 {
			b.lastText = append(b.lastText, b.records.cells[column]...)
		}
		if b.unnamed.line == 0 && column > 0 && b.names[column] == "" {
			b.unnamed = b.place(column)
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

// identifier matches the usual names of a column that numbers the rows, after fold.
var identifier = regexp.MustCompile(`(^| )(id|index|idx|nr|no|row|#)$|^unnamed: \d+$`)

// warnOfRowNumbers reports inputs of different whole numbers that are consecutive, nearly so, or named like an ID. A
// model learns the order of the file from such a column.
func (b *body) warnOfRowNumbers() {
	const fewest = 5
	var found []string
	values := make([]float64, 0, b.Len())
	for i, c := range b.inputs() {
		values = values[:0]
		for row := 0; row < b.Len() && b.At(row, i) == math.Trunc(b.At(row, i)); row++ {
			values = append(values, b.At(row, i))
		}
		if len(values) < max(b.Len(), fewest) {
			continue
		}
		count, span := float64(len(values)), slices.Max(values)-slices.Min(values)+1
		if span < count || span > count && !(span < 2*count && slices.IsSorted(values)) &&
			!identifier.MatchString(fold(c.name)) {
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

var separatorNames = map[byte]string{';': "semicolons", '\t': "tabs", ' ': "spaces"}

// dialect lists how the file differs from plain CSV.
func (b *body) dialect(f *file) string {
	var parts []string
	add := func(applies bool, format string, args ...any) {
		if applies {
			parts = append(parts, fmt.Sprintf(format, args...))
		}
	}
	separator := b.records.separator
	name, common := separatorNames[separator]
	add(common, "%s", name)
	add(!common && separator != ',' && separator != absent, "separator %q", separator)
	add(b.decimalComma, "decimal comma")
	add(b.records.quoting != quotings[0], "quote %s", b.records.quoting.name)
	add(f.encoding != nil, "%s", f.codePage)
	add(b.header.line > 1, "header in line %d", b.header.line)
	add(b.rowNames || b.names[0] == "", "unnamed first column left out")
	return strings.Join(parts, ", ")
}
