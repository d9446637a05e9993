package table

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// MaxClasses distinguishes a column of classes from one of numbers or free text.
const MaxClasses = 1000

// predictNumbers is the advice for a label that is read as classes but holds amounts.
const predictNumbers = "to predict a number set train.task.model to linear, or train.task.kind to regression"

// classes are the values of the label column.
type classes struct {
	names []string
	lines []int          // on which each name first occurs, unless the names are given
	index map[string]int // by name in NFC, and by the bytes of cells that have been seen
}

func newClasses(given []string) *classes {
	c := &classes{names: slices.Clone(given), index: map[string]int{}}
	for i, name := range given {
		c.index[norm.NFC.String(name)] = i
	}
	for i, name := range given {
		c.index[name] = i
	}
	return c
}

// class returns the index of the class in a column of the current record.
func (b *body) class(column int) (int, error) {
	c, cell := b.classes, b.records.cells[column]
	if i, known := c.index[string(cell)]; known {
		return i, nil
	}
	name := decode(cell)
	i, known := c.index[norm.NFC.String(name)]
	given := b.request.Label.Classes != nil
	if !known && given {
		i, known = c.sameNumber(cell)
	}
	wrong := func(format string, args ...any) (int, error) { return 0, b.wrongAt(b.place(column), format, args...) }
	switch {
	case known:
	case len(cell) == 0:
		return wrong("empty cell: give every row a class or drop it%s", orAllowGaps)
	case missing(cell):
		return wrong("%s is no value: give every row a class or drop it%s; a class of that name must be listed in "+
			"train.task.classes", quote(cell), orAllowGaps)
	case spreadsheetError.Match(cell):
		return wrong("%s is the error of a formula: correct it or drop the row", quote(cell))
	case strings.ContainsFunc(name, unicode.IsControl):
		return wrong("%s has control characters, such as a line break or a tab: remove them", quote(name))
	case given && !b.request.Label.Partial:
		return wrong("%s is not one of the classes %s", quote(name), QuoteSome(c.names))
	case len(c.names) == MaxClasses:
		return wrong("more than %d different values: %s", MaxClasses, predictNumbers)
	default:
		if err := b.guessName(b.records.line, cell); err != nil {
			return 0, err
		}
		i = len(c.names)
		c.names, c.lines = append(c.names, name), append(c.lines, b.records.line)
		c.index[norm.NFC.String(name)] = i
	}
	c.index[string(cell)] = i
	return i, nil
}

// sameNumber finds the class 1 for the cell 1.0, which pandas writes for a column that once had a missing value.
func (c *classes) sameNumber(cell []byte) (int, bool) {
	i, known := c.index[Canonical(string(cell))]
	return i, known
}

// settleClasses puts the classes in order: as given, by number if all are numbers, or by name.
func (b *body) settleClasses() error {
	c, label := b.classes, quote(b.request.Label.Name)
	switch {
	case len(c.names) < 2 && !b.request.Label.Partial:
		return OneClass(b.Name, b.request.Label.Name, c.names)
	case b.request.Label.Classes != nil:
		b.Classes = c.names
		return nil
	case c.amounts(b.Len()):
		return fmt.Errorf("%s: column %s has %d different numbers in %d rows: %s, or list them in train.task.classes",
			b.Name, label, len(c.names), b.Len(), predictNumbers)
	}
	b.warnOfClasses()
	b.Classes = Sorted(c.names)
	to := make([]float64, len(c.names))
	for i, name := range b.Classes {
		to[c.index[norm.NFC.String(name)]] = float64(i)
	}
	for i := b.Width - 1; i < len(b.Values); i += b.Width {
		b.Values[i] = to[int(b.Values[i])]
	}
	return nil
}

// OneClass returns the error for a table that has nothing to tell apart.
func OneClass(file, label string, classes []string) error {
	return fmt.Errorf("%s: column %s has one class, %s: if other peers have more, start together with them "+
		"(--min-peers), or list all in train.task.classes", file, quote(label), QuoteSome(classes))
}

// warnOfClasses reports names that are probably not classes of their own.
func (b *body) warnOfClasses() {
	const confirm = "or list the classes in train.task.classes"
	c, spellings := b.classes, map[string]string{}
	for i, name := range c.names {
		if _, signs := c.index["+"]; placeholder([]byte(name)) && !signs {
			b.warn(c.lines[i], "%s is read as a class; if it means no value, drop these rows, %s", quote(name), confirm)
		}
		key := Fold(name)
		if n := parseNumber([]byte(name)); n.ok() {
			key = fmt.Sprint(n.value[slices.Index(n.valid[:], true)])
		}
		if other, seen := spellings[key]; seen {
			b.warn(c.lines[i], "%s and %s are read as two classes; spell them alike, %s", quote(other), quote(name), confirm)
			return
		}
		spellings[key] = name
	}
}

// amounts reports whether the classes look like a regression target: many numbers, fractional or rarely repeated.
func (c *classes) amounts(rows int) bool {
	const few = 20
	seldom := 2*len(c.names) > rows
	for _, name := range c.names {
		n := parseNumber([]byte(name))
		if !n.ok() {
			return false
		}
		v := n.value[slices.Index(n.valid[:], true)]
		seldom = seldom || v != math.Trunc(v)
	}
	return seldom && len(c.names) > few
}

// Sorted returns names by number, or by name if one is not a number. Checkpoints depend on this order.
func Sorted(names []string) []string {
	byName := slices.Sorted(slices.Values(names))
	value := make(map[string]float64, len(names))
	for _, name := range byName {
		v, err := strconv.ParseFloat(name, 64)
		if err != nil || math.IsNaN(v) {
			return byName
		}
		value[name] = v
	}
	slices.SortStableFunc(byName, func(a, b string) int { return cmp.Compare(value[a], value[b]) })
	return byName
}
