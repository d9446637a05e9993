package table

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// column is a column that is read.
type column struct {
	index            int    // in the file's records
	name             string // as requested, or else as in the file
	currency         place  // the first cell with a currency sign
	sign             rune   // that sign
	gap              place  // the first missing value
	whole, ambiguous int    // cells without a mark, and those whose value depends on the decimal mark
	dash             place  // the first "-"
	values           int    // cells that are not missing

	text *categories // nil if it holds numbers
}

// locate finds the requested columns in the header.
func (b *body) locate(f *file) error {
	for _, cell := range b.header.cells {
		b.names = append(b.names, strings.TrimPrefix(decode(cell), "\ufeff"))
	}
	wanted := b.request.names()
	at, absentName, err := b.match(wanted)
	if err != nil {
		return err
	}
	if absentName >= 0 {
		return b.notFound(f, wanted, absentName)
	}
	read := make([]bool, len(b.names))
	for i, index := range at {
		read[index] = true
		b.columns = append(b.columns, column{index: index, name: wanted[i]})
	}
	if b.request.Label != nil && b.request.Columns == nil {
		if err := b.addRest(read); err != nil {
			return err
		}
	}
	b.markText()
	for index, name := range b.names {
		if !read[index] {
			b.unread = append(b.unread, index)
		}
		if name != "" {
			b.named = index + 1
		}
	}
	if b.request.Label != nil && len(b.columns) == 1 {
		return b.inHeader("only the column to predict: add columns to learn it from")
	}
	return nil
}

// Match returns the places of each wanted name among the columns. A name that no column has matches the columns in
// another spelling, unless they are wanted themselves or an earlier name has matched them.
func Match(wanted, columns []string) [][]int {
	exact, similar := make(map[string][]int, len(wanted)), map[string][]int{}
	for _, name := range wanted {
		exact[name] = nil
	}
	for index, name := range columns {
		switch _, requested := exact[name]; {
		case name == "":
		case requested:
			exact[name] = append(exact[name], index)
		default:
			similar[Fold(name)] = append(similar[Fold(name)], index)
		}
	}
	places := make([][]int, len(wanted))
	for i, name := range wanted {
		if places[i] = exact[name]; places[i] == nil {
			places[i] = similar[Fold(name)]
			delete(similar, Fold(name))
		}
	}
	return places
}

// match returns the place of each name in the header, or the index of the first name that has none.
func (b *body) match(wanted []string) (at []int, absentName int, err error) {
	requested := map[string]bool{}
	for _, name := range wanted {
		if requested[name] {
			return nil, 0, b.inHeader("column %s is named twice: as one to predict or to learn from", quote(name))
		}
		requested[name] = true
	}
	warned := false
	for i, found := range Match(wanted, b.names) {
		name := wanted[i]
		switch {
		case len(found) == 0:
			return nil, i, nil
		case len(found) > 1:
			return nil, 0, b.twice(name)
		case !warned && !slices.Equal(strings.Fields(b.names[found[0]]), strings.Fields(name)):
			b.warn(b.header.line, "there is no column %s, so %s is read for it", quote(name), quote(b.names[found[0]]))
			warned = true
		}
		at = append(at, found[0])
	}
	return at, -1, nil
}

// addRest makes an input of every column that has a name, and is neither the label nor ignored.
func (b *body) addRest(read []bool) error {
	var inputs []column
	seen, ignored := map[string]bool{}, b.listed(b.request.Ignore, "ignore")
	for index, name := range b.names {
		if read[index] || name == "" || len(ignored) > 0 && ignored[Fold(name)] {
			continue
		}
		if seen[name] {
			return b.twice(name)
		}
		if err := b.guessName(b.header.line, b.header.cells[index]); err != nil {
			return err
		}
		seen[name], read[index] = true, true
		inputs = append(inputs, column{index: index, name: name})
	}
	b.columns = append(inputs, b.columns...)
	return nil
}

// unreadCells returns the columns that are not read and that the current record has.
func (b *body) unreadCells() []int {
	end, _ := slices.BinarySearch(b.unread, len(b.records.cells))
	return b.unread[:end]
}

func (b *body) twice(name string) error {
	return b.inHeader("two columns are named %s: rename or delete one", quote(name))
}

// notFound explains why the header lacks wanted[i].
func (b *body) notFound(f *file, wanted []string, i int) error {
	if err := foreign(f.head); err != nil && b.header.matched == 0 {
		return fmt.Errorf("%s: %w", b.Name, err)
	}
	purpose := ", which the model was trained on"
	if b.request.Label != nil {
		purpose = " to learn from"
		if i == len(wanted)-1 {
			purpose = " to predict"
		}
	}
	err := b.inHeader("no column %s%s: the columns are %s", quote(wanted[i]), purpose, QuoteSome(b.names))
	switch first := b.header.cells[0]; {
	case len(b.names) == 1 && bytes.ContainsAny(first, ",;\t") && bytes.Contains(first, []byte(wanted[i])):
		return fmt.Errorf("%w; each row is one quoted cell: split it into columns in the spreadsheet", err)
	case b.header.matched == 0 && 2*b.header.words <= len(b.names):
		err = fmt.Errorf("%w; if these are values, add a first line that names the columns", err)
	case !f.unicode && f.encoding == nil:
		err = fmt.Errorf("%w; the text is not UTF-8: set %s if names look wrong", err, b.request.Format.setting("encoding"))
	}
	return &misfit{error: err}
}

func (b *body) inHeader(format string, args ...any) error {
	return errors.New(b.at(b.header.line, format, args...))
}
