package topology

import (
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// blanks is the separator that stands for any run of white space.
const blanks = ' '

// separatorOf returns the separator that divides the most lines at the start of an edge list.
func separatorOf(text, extension string) byte {
	order := []byte{blanks, '\t', ';', ',', '|'}
	if extension == "csv" || extension == "tsv" {
		order = append(order[1:], blanks)
	}
	const sample = 1000
	best, most := byte(blanks), 0
	for _, separator := range order {
		rows, divided := 0, 0
		for line := range strings.Lines(text) {
			if len(line) > maxLine || rows == sample {
				break
			}
			cells := cellsOf(nil, line, separator)
			rows += min(len(cells), 1)
			if len(cells) > 1 && (separator != blanks || plainEdge(line, cells)) {
				divided++
			}
		}
		if divided > most {
			best, most = separator, divided
		}
	}
	return best
}

var enclosed = regexp.MustCompile(`"[^"]*"|\([^)]*\)`)

// plainEdge reports whether the cells that white space makes of a line are an edge, with no other separator in a name.
func plainEdge(line string, cells []string) bool {
	if len(cells) > 3 || len(cells) == 3 && !isWeight(cells[2]) {
		return false
	}
	bare := strings.Fields(enclosed.ReplaceAllString(line, "x"))
	ends, _, _ := strings.Cut(strings.Join(bare[:min(2, len(bare))], " "), "#")
	return !strings.ContainsAny(ends, ",;|")
}

// isWeight reports whether a cell is a number, perhaps with a decimal comma, or a dictionary of networkx.
func isWeight(cell string) bool {
	return isNumber(strings.Replace(cell, ",", ".", 1)) || strings.HasPrefix(cell, "{") && strings.HasSuffix(cell, "}")
}

// cellsOf appends the cells of a line, without comments and without empty cells at the end.
func cellsOf(cells []string, line string, separator byte) []string {
	space := func(r rune) bool { return unicode.IsSpace(r) && (r != '\t' || separator != '\t') }
	start := strings.TrimSpace(line)
	if strings.HasPrefix(start, "%") || strings.HasPrefix(start, "//") ||
		separator != blanks && strings.HasPrefix(start, `"# `) { // a spreadsheet has quoted the comment
		return cells
	}
	for more := !strings.HasPrefix(start, "#"); more; {
		var cell string
		cell, line, more = cutCell(strings.TrimLeftFunc(line, space), separator)
		cells = append(cells, strings.TrimSpace(cell))
	}
	for len(cells) > 0 && cells[len(cells)-1] == "" {
		cells = cells[:len(cells)-1]
	}
	return cells
}

// cutCell returns the first cell of a line, and the rest if a separator follows. Separators do not count inside the
// quotes of CSV or inside the tuples and dictionaries that networkx writes.
func cutCell(line string, separator byte) (cell, rest string, more bool) {
	quoted, at := "", 0
	if end := closing(line); end > 0 && line[0] == '"' {
		quoted, line = strings.ReplaceAll(line[1:end], `""`, `"`), line[end+1:]
	} else {
		at = end
	}
	for ; at < len(line); at++ {
		switch c := line[at]; {
		case c == '#' && (separator == blanks && endsCell(line, at) || startsComment(line, at)):
			return quoted + line[:at], "", false
		case separator != blanks:
			if c == separator {
				return quoted + line[:at], line[at+1:], true
			}
		default:
			if r, size := utf8.DecodeRuneInString(line[at:]); unicode.IsSpace(r) {
				return quoted + line[:at], line[at+size:], true
			}
		}
	}
	return quoted + line, "", false
}

// startsComment reports whether the # at an offset stands alone, unlike that in "rack #2".
func startsComment(line string, at int) bool {
	return strings.TrimSpace(line[max(at-1, 0):min(at+2, len(line))]) == "#"
}

// endsCell reports whether the # at an offset starts a cell, follows a number or ends a word, unlike that in gpu#2.
func endsCell(line string, at int) bool {
	return at == 0 || isNumber(line[:min(at, maxName)]) || line[at-1] == '}' ||
		strings.TrimSpace(line[at:min(at+2, len(line))]) == "#"
}

// closing returns the offset of the quote or bracket that closes the one at the start of text, 0 if there is none at
// the start, or the length of text if a bracket is not closed.
func closing(text string) int {
	if text == "" || !strings.ContainsRune(`"({`, rune(text[0])) {
		return 0
	}
	if text[0] == '"' {
		for at := 1; at < len(text); at++ {
			if strings.HasPrefix(text[at:], `""`) {
				at++
			} else if text[at] == '"' {
				return at
			}
		}
		return 0
	}
	depth := 0
	for at, c := range []byte(text) {
		switch c {
		case '(', '{':
			depth++
		case ')', '}':
			if depth--; depth == 0 {
				return at
			}
		}
	}
	return len(text)
}
