package table

import (
	"fmt"
	"slices"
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
func (b *body) resolve(n number, c *column) float64 {
	d, column := &b.decimals, c.index
	switch {
	case n.ambiguous():
		c.ambiguous++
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
	case n.valid[comma]:
		c.whole++
	case d.proof[point].line == 0:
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
	for _, column := range b.unreadCells() {
		other := &d.others[column]
		cell := b.records.cells[column]
		if other.refuted == [2]bool{true, true} || missing(cell) || placeholder(cell) {
			continue
		}
		var n number
		if code := cell[0] == '0' && leadingDigits(cell) > 1; !code { // such as the month 03.2024
			n = parseNumber(cell)
		}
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
		b.DecimalComma = d.proof[comma].line > 0 || b.records.separator == ';' && d.proof[point].line == 0
		return nil
	}
	mark, err := b.decimalMark(first)
	if b.DecimalComma = mark == comma; b.DecimalComma {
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
	if asked != "" {
		return slices.Index(markNames[:], asked), nil
	}
	mark, reason, ok := b.guessMark()
	if !ok {
		return 0, b.twoReadings(first, ", and no other cell decides: set "+setting+" to point or comma")
	}
	if reason != "" {
		b.warn(first.line, "%s is read with a decimal %s, %s; if that is wrong, set %s to %s",
			quote(first.text), markNames[mark], reason, setting, markNames[1-mark])
	}
	return mark, nil
}

// guessMark decides by the columns that are not read, or by the separator. It gives its reason if there is doubt.
func (b *body) guessMark() (mark int, reason string, ok bool) {
	var shown [2]place
	for _, other := range b.decimals.others {
		for mark, proof := range other.proof {
			if shown[mark].line == 0 && !other.refuted[mark] {
				shown[mark] = proof
			}
		}
	}
	separator, points := b.records.separator, b.decimals.ambiguous[point].line > 0
	switch {
	case shown[point].line > 0 && shown[comma].line > 0:
		return 0, "", false
	case shown[comma].line > 0:
		return comma, "like " + shown[comma].String(), true
	case shown[point].line > 0 && separator == ',':
		return point, "", true
	case shown[point].line > 0:
		return point, "like " + shown[point].String(), true
	case separator == ';': // spreadsheets write semicolons because the comma is their decimal mark
		return comma, "as is usual between semicolons", !points
	}
	// A column such as 980, 2.155, 1.200 has thousands, even between commas. One or two such cells may be chance.
	const few = 2
	mixed := 0
	for _, c := range b.columns {
		if points && c.whole > 0 {
			mixed = max(mixed, c.ambiguous)
		}
	}
	if mixed > 0 {
		reason = "as is usual between commas"
	}
	return point, reason, separator == ',' && mixed <= few
}

func (b *body) twoReadings(p place, rest string) error {
	n := parseNumber([]byte(p.text))
	return b.wrongAt(p, "%s is %s with a decimal point and %s with a decimal comma%s", quote(p.text),
		strconv.FormatFloat(n.value[point], 'f', -1, 64), strconv.FormatFloat(n.value[comma], 'f', -1, 64), rest)
}
