// Package spreadsheet writes CSV in which users' text cannot become a formula.
package spreadsheet

import (
	"regexp"
	"slices"
	"strings"
)

var (
	formula = regexp.MustCompile(`(?s)^\s*[-+=@＝＋－＠].|^[\t\r]`)
	number  = regexp.MustCompile(`^[-+][\d.]+([eE][-+]?\d+)?$|^[-+]Inf$`)
)

// Style is a way to write cells. The zero value writes plain CSV, which programs can read too.
type Style struct {
	// Literal writes text as a formula that consists of one string, so that 007 and 1-2 do not become a number and a
	// date.
	Literal      bool
	DecimalComma bool
	Semicolons   bool // between cells, instead of commas
}

// Start returns what precedes the first line. Excel reads UTF-8 only after a byte order mark.
func (s Style) Start() string {
	if s.Literal {
		return "\ufeff"
	}
	return ""
}

// Text returns a cell that a spreadsheet does not evaluate. In plain CSV, an apostrophe precedes such text.
func (s Style) Text(text string) string {
	switch {
	case s.Literal:
		return "=" + quote(text)
	case strings.ContainsAny(text, "-+=@＝＋－＠\t\r") && formula.MatchString(text) && !number.MatchString(text):
		return "'" + text
	}
	return text
}

// Number returns the cell of a number that is written with a decimal point.
func (s Style) Number(text string) string {
	if s.DecimalComma {
		return strings.Replace(text, ".", ",", 1)
	}
	return text
}

// Join returns cells as a line. It quotes those that contain any separator at which a spreadsheet may split the line.
func (s Style) Join(cells ...string) string {
	separator := ","
	if s.Semicolons {
		separator = ";"
	}
	quoted := slices.Clone(cells)
	for i, cell := range cells {
		// Most CSV libraries would skip a line that has nothing in it.
		if strings.ContainsAny(cell, "\",;\t\r\n") || cell == "" && len(cells) == 1 {
			quoted[i] = quote(cell)
		}
	}
	return strings.Join(quoted, separator) + "\n"
}

// Line returns a line of plain CSV whose cells are text or numbers.
func Line(cells ...string) string {
	safe := make([]string, len(cells))
	for i, cell := range cells {
		safe[i] = Style{}.Text(cell)
	}
	return Style{}.Join(safe...)
}

func quote(cell string) string { return `"` + strings.ReplaceAll(cell, `"`, `""`) + `"` }
