// Package spreadsheet writes CSV in which users' text cannot become a formula.
package spreadsheet

import (
	"regexp"
	"strings"
)

var (
	formula = regexp.MustCompile(`(?s)^\s*[-+=@＝＋－＠].|^[\t\r]`)
	number  = regexp.MustCompile(`^[-+][\d.]+([eE][-+]?\d+)?$|^[-+]Inf$`)
)

// Line returns cells as a line of CSV. A cell that a spreadsheet would evaluate gets an apostrophe in front. Cells with
// semicolons or tabs are quoted too, because some spreadsheets split lines there.
func Line(cells ...string) string {
	var line strings.Builder
	for i, cell := range cells {
		if i > 0 {
			line.WriteByte(',')
		}
		if strings.ContainsAny(cell, "-+=@＝＋－＠\t\r") && formula.MatchString(cell) && !number.MatchString(cell) {
			cell = "'" + cell
		}
		// Most CSV libraries would skip a line that has nothing in it.
		if strings.ContainsAny(cell, "\",;\t\r\n") || cell == "" && len(cells) == 1 {
			cell = quote(cell)
		}
		line.WriteString(cell)
	}
	line.WriteByte('\n')
	return line.String()
}

// Literal returns a cell, ready for a line of CSV, that a spreadsheet shows as the text even if that looks like a
// number or a date. The cell is a formula that consists of one string.
func Literal(text string) string { return quote("=" + quote(text)) }

func quote(cell string) string { return `"` + strings.ReplaceAll(cell, `"`, `""`) + `"` }
