package table

import (
	"fmt"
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
	b.warnOfCells()
	b.Categories = make([][]string, len(b.inputs()))
	for i, c := range b.inputs() {
		if b.Columns = append(b.Columns, c.name); c.text != nil {
			b.Categories[i] = c.text.names
		}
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
	if err := b.refuseIdentifiers(); err != nil {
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
	if b.request.Gaps {
		return nil
	}
	var first place
	for _, c := range b.columns {
		if c.gap.line > 0 && (first.line == 0 || c.gap.line < first.line) {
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
	add(b.DecimalComma && (b.decimals.proof[comma].line > 0 || b.decimals.pending != nil), "decimal comma")
	add(b.records.quoting != quotings[0], "quote %s", b.records.quoting.name)
	add(f.encoding != nil, "%s", f.codePage)
	add(b.header.line > 1, "header in line %d", b.header.line)
	add(b.rowNames || b.names[0] == "", "unnamed first column left out")
	return strings.Join(parts, ", ")
}
