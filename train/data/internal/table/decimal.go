package table

import (
	"fmt"
	"strconv"
)

// decimals collects what the cells of a file show about its decimal mark.
type decimals struct {
	proof     [2]place     // the first cell that is a number only with this mark
	ambiguous [2]place     // the first ambiguous cell that contains this mark
	pending   []pending    // ambiguous values, until a proof is found
	others    []otherCells // by column of the file, for those that are not read
}

// pending is the value of an ambiguous cell with a decimal comma. Table.Values has that with a point.
type pending struct {
	index int
	value float64
}

// otherCells is what a column that is not read shows. It counts only if it holds nothing but numbers.
type otherCells struct {
	proof   [2]place
	refuted [2]bool
}

// resolve returns the value of the number in a column of the current record, which becomes the next of b.Values.
func (b *body) resolve(n number, column int) float64 {
	d := &b.decimals
	switch {
	case n.ambiguous():
		mark := point
		if n.value[point]/n.value[comma] > 1 {
			mark = comma
		}
		if d.ambiguous[mark].line == 0 {
			d.ambiguous[mark] = b.place(column)
		}
		if d.proof[comma].line > 0 {
			return n.value[comma]
		}
		if d.proof[point].line == 0 {
			d.pending = append(d.pending, pending{len(b.Values), n.value[comma]})
		}
	case !n.valid[point]:
		if d.proof[comma].line == 0 {
			d.proof[comma] = b.place(column)
		}
		return n.value[comma]
	case !n.valid[comma] && d.proof[point].line == 0:
		d.proof[point] = b.place(column)
	}
	return n.value[point]
}

// consultOthers examines the cells of the current record that are not read, while those that are prove nothing.
func (b *body) consultOthers() {
	d := &b.decimals
	if d.proof[point].line > 0 || d.proof[comma].line > 0 {
		return
	}
	for _, column := range b.unread {
		other := &d.others[column]
		if column >= len(b.records.cells) || other.refuted == [2]bool{true, true} {
			continue
		}
		cell := b.records.cells[column]
		if missing(cell) || placeholder(cell) {
			continue
		}
		n := parseNumber(cell)
		for mark, valid := range n.valid {
			other.refuted[mark] = other.refuted[mark] || !valid
			if valid && !n.valid[1-mark] && other.proof[mark].line == 0 {
				other.proof[mark] = b.place(column)
			}
		}
	}
}

// settleDecimals gives the ambiguous cells their values.
func (b *body) settleDecimals() error {
	d := &b.decimals
	first := d.ambiguous[point]
	if first.line == 0 || d.ambiguous[comma].line > 0 && d.ambiguous[comma].line < first.line {
		first = d.ambiguous[comma]
	}
	if d.proof[point].line > 0 && d.proof[comma].line > 0 {
		mixed := fmt.Sprintf("%s has a decimal point and %s a decimal comma", d.proof[point], d.proof[comma])
		if first.line > 0 {
			return b.twoReadings(first, ", and "+mixed+": write all numbers in one format")
		}
		b.warn(max(d.proof[point].line, d.proof[comma].line), "%s; check that both are meant so", mixed)
		return nil
	}
	if first.line == 0 {
		b.decimalComma = d.proof[comma].line > 0
		return nil
	}
	mark, err := b.decimalMark(first)
	if b.decimalComma = mark == comma; b.decimalComma {
		for _, p := range d.pending {
			b.Values[p.index] = p.value
		}
	}
	return err
}

// decimalMark decides by the columns that are read, then by the request, the other columns and the separator.
func (b *body) decimalMark(first place) (int, error) {
	d, asked, setting := &b.decimals, b.request.Format.Decimal, b.request.Format.setting("decimal")
	for mark, proof := range d.proof {
		switch {
		case proof.line > 0 && asked == markNames[1-mark]:
			return 0, b.twoReadings(first, fmt.Sprintf("; %s is %s, but %s has a decimal %s: correct one of them",
				setting, asked, proof, markNames[mark]))
		case proof.line > 0:
			return mark, nil
		}
	}
	var shown [2]bool
	for mark := range shown {
		if asked == markNames[mark] {
			return mark, nil
		}
		for _, other := range d.others {
			shown[mark] = shown[mark] || other.proof[mark].line > 0 && !other.refuted[mark]
		}
	}
	switch separator := b.records.separator; {
	case shown[comma] && !shown[point]:
		return comma, nil
	case shown[point] && !shown[comma], separator == ',' && !shown[comma]:
		return point, nil
	case separator == ';' && !shown[point] && d.ambiguous[point].line == 0:
		// Spreadsheets write semicolons because the comma is their decimal mark.
		b.warn(first.line, "%s is read with a decimal comma; if the comma groups thousands, set %s to point",
			quote(first.text), setting)
		return comma, nil
	}
	return 0, b.twoReadings(first, ", and no other cell decides: set "+setting+" to point or comma")
}

func (b *body) twoReadings(p place, rest string) error {
	n := parseNumber([]byte(p.text))
	return b.wrongAt(p, "%s is %s with a decimal point and %s with a decimal comma%s", quote(p.text),
		strconv.FormatFloat(n.value[point], 'f', -1, 64), strconv.FormatFloat(n.value[comma], 'f', -1, 64), rest)
}
