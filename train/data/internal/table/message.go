package table

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/starling-ml/starling/internal/charset"
)

// place is a cell that a message may cite.
type place struct {
	line   int // 0: none
	column string
	text   string
}

func (p place) String() string { return fmt.Sprintf("%s in line %d", quote(p.text), p.line) }

// place returns a cell of the current record.
func (b *body) place(column int) place {
	return place{line: b.records.line, column: b.names[column], text: decode(b.records.cells[column])}
}

func (b *body) at(line int, format string, args ...any) string {
	return fmt.Sprintf("%s:%d: %s", b.Name, line, fmt.Sprintf(format, args...))
}

func (b *body) wrongAt(p place, format string, args ...any) error {
	text := b.at(p.line, "column %s: %s", quote(p.column), fmt.Sprintf(format, args...))
	if p.line == b.firstRow && b.firstIsText && len(b.names) > 1 {
		text += "; the row has no number at all: delete it if it holds units or a second header"
	}
	return errors.New(text)
}

func (b *body) warn(line int, format string, args ...any) {
	b.Warnings = append(b.Warnings, b.at(line, format, args...))
}

// QuoteSome returns the first names, quoted, for a message.
func QuoteSome(names []string) string {
	const most = 12
	quoted := make([]string, 0, most)
	for _, name := range names[:min(len(names), most)] {
		quoted = append(quoted, quote(name))
	}
	if len(names) > most {
		quoted = append(quoted, fmt.Sprintf("and %d more", len(names)-most))
	}
	return strings.Join(quoted, ", ")
}

// quote returns the start of a text, quoted, for a message.
func quote[T string | []byte](text T) string {
	const most = 60
	short := fmt.Sprintf("%.*s", most, text)
	if len(short) < len(text) {
		short += "..."
	}
	return strconv.Quote(short)
}

var (
	spreadsheetError = regexp.MustCompile(`^(#[A-Z/0]+[!?]|#NV|####+|Err:\d+)$`)
	dateOrTime       = regexp.MustCompile(`^\d{1,4}([-./]\d{1,2}[-./]\d{1,4}|:\d\d)`)
	withUnit         = regexp.MustCompile(`^[-+]?[\d.,]+\s*[\pL°]`)
)

// whyNoNumber explains a cell of the current record that is not a number.
func (b *body) whyNoNumber(column int, label bool) string {
	cell := b.records.cells[column]
	text := decode(cell)
	amount, percent := strings.CutSuffix(text, "%")
	switch {
	case strings.TrimPrefix(text, "\ufeff") == b.names[column]:
		return "repeats the header, as where files were joined: delete the line"
	case strings.ContainsRune(text, 0):
		return "has " + charset.ZeroBytes
	case spreadsheetError.MatchString(text):
		return "is the error of a formula: correct it or drop the row"
	case percent && parseNumber([]byte(strings.TrimSpace(amount))).ok():
		return fmt.Sprintf("may mean %s or a hundredth of it: format the column as numbers", strings.TrimSpace(amount))
	case dateOrTime.MatchString(text):
		return "is a date or a time, not a number: format the column as numbers" + b.orLeaveOut(label)
	case withUnit.MatchString(text):
		return "is not a number: remove the unit" + b.orCategories(label)
	case b.records.line > b.firstRow && !b.records.hasNumber():
		return "is not a number, nor is any other cell of the row: delete the row if it holds names or a note"
	case totalWord.MatchString(text):
		return "is not a number: delete the row if it holds totals"
	}
	return "is not a number: turn text into numbers" + b.orLeaveOut(label) + b.orCategories(label)
}

func (b *body) orCategories(label bool) string {
	if label || !b.request.Detect {
		return ""
	}
	return "; if the values are categories, list the column in train.task.categorical"
}

func (b *body) orLeaveOut(label bool) string {
	if label || b.request.Label == nil {
		return ""
	}
	return ", or name the columns to learn from in train.task.columns"
}
