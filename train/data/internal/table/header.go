package table

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// maxTitleRows is the number of records that may precede the header.
const maxTitleRows = 100

// header is a record that may name the columns.
type header struct {
	line      int
	separator byte
	cells     [][]byte
	quoted    bool // every cell is
	above     int  // earlier records with several numbers

	// The record with the highest values, in this order, is the header.
	matched  int // requested names
	followed int // 1 if the next record looks like a row of it
	words    int // cells that are not numbers
}

func (h *header) better(other *header) bool {
	return other == nil || cmp.Or(h.matched-other.matched, h.followed-other.followed, h.words-other.words) > 0
}

// separatorLine is the line with which a file tells Excel its separator. Excel pads it when it saves such a file again.
var separatorLine = regexp.MustCompile(`^"?(?i:sep)=([\t -/:-@^-` + "`" + `{-~])"?[,;\t]*\n`)

// findHeader returns the record that is most likely the header, whether or not it has all names.
func (f *file) findHeader(names []string, q quoting) (*header, error) {
	wanted := map[string]bool{}
	for _, name := range names {
		wanted[Fold(name)] = true
	}
	separators, skip := []byte(",;\t| "), 0
	if m := separatorLine.FindSubmatch(f.head); m != nil {
		separators, skip = append([]byte{m[1][0]}, separators...), 1
	}
	var best *header
	var failed error
	for i, separator := range separators {
		r := &records{in: newLines(bytes.NewReader(f.head)), separator: separator, quoting: q}
		if skip > 0 {
			_, _ = r.in.next() // the line exists
		}
		h, err := bestRecord(r, wanted)
		if errors.Is(err, errColumns) {
			return nil, fmt.Errorf("%s:%d: %w", f.name, r.line, err)
		}
		if err != nil && failed == nil {
			failed = fmt.Errorf("%s:%d: %w", f.name, r.line, err)
		}
		// Spaces also stand between the words of names, so they need more evidence than other separators.
		weak := h != nil && separator == ' ' && i > 0 && (h.followed == 0 || best != nil && h.matched <= best.matched)
		if h != nil && !weak && h.better(best) {
			best = h
		}
	}
	if best == nil {
		return nil, &misfit{error: cmp.Or(failed, fmt.Errorf("%s: empty: the first line must name the columns", f.name))}
	}
	if len(best.cells) == 1 {
		best.separator = absent
	}
	return best, nil
}

// bestRecord returns the best header among the first records, and the error that ended them, if any.
func bestRecord(r *records, wanted map[string]bool) (best *header, err error) {
	var previous *header
	fullest := map[int]int{} // the most cells with text in an earlier record, by its width
	above, rows := 0, 0      // records with several numbers, and those with any below the best
	for count := 0; count <= maxTitleRows+1 && !complete(best, wanted, rows); {
		if err = r.next(); errors.Is(err, errAfterQuote) || err == nil && r.filled() == 0 {
			continue
		} else if err != nil {
			break
		}
		count++
		h, numbers := describe(r, wanted)
		if previous != nil {
			if numbers > 0 && len(r.cells) >= previous.words && len(r.cells) <= len(previous.cells)+1 {
				previous.followed = 1
			}
			if previous.better(best) {
				best, rows = previous, 0
			}
		}
		rows += min(numbers, 1)
		// Names may be numbers, but a record with numbers below a similar record is a row.
		h.above, previous = above, h
		if numbers > 0 && fullest[len(r.cells)] >= max(2, r.filled()-1) {
			previous = nil
		}
		fullest[len(r.cells)] = max(fullest[len(r.cells)], r.filled())
		if numbers > 1 {
			above++
		}
	}
	if previous != nil && !complete(best, wanted, rows) && previous.better(best) {
		best = previous
	}
	if malformed(err) || errors.Is(err, errColumns) {
		return best, err
	}
	return best, nil
}

// complete reports whether h is the header for certain, so that a second table cannot replace it. A single name also
// occurs in notes such as "target,price", and so needs two rows.
func complete(h *header, wanted map[string]bool, rows int) bool {
	return h != nil && h.matched == len(wanted) && h.followed > 0 && rows+len(wanted) > 2
}

// describe returns the current record as a header, and how many of its cells are numbers.
func describe(r *records, wanted map[string]bool) (h *header, numbers int) {
	h = &header{line: r.line, separator: r.separator, quoted: r.quoted == len(r.cells)}
	found := map[string]bool{}
	for _, cell := range r.cells {
		h.cells = append(h.cells, slices.Clone(cell))
		if name := Fold(decode(cell)); wanted[name] {
			found[name] = true
		}
		if parseNumber(cell).ok() {
			numbers++
		} else if !missing(cell) {
			h.words++
		}
	}
	h.matched = len(found)
	return h, numbers
}

// Fold returns what the spellings of a name have in common: "Sepal Length", "sepal_length" and R's "Sepal.Length".
func Fold(name string) string {
	words := strings.FieldsFunc(strings.ToLower(norm.NFKC.String(name)), func(r rune) bool {
		return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) || r == '_' || r == '.'
	})
	if len(words) == 0 {
		return name
	}
	return strings.Join(words, " ")
}
