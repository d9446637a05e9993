package table

import (
	"bytes"
	"math"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/width"
)

// The decimal marks. Each groups the thousands where the other is the decimal mark.
const (
	point = iota
	comma
)

var markNames = [2]string{point: "point", comma: "comma"}

// missing reports whether a cell, of an input or of the label, says that it has no value.
func missing(cell []byte) bool {
	return len(cell) == 0 || oneOf(cell, "NA", "N/A", "#N/A", "<NA>", "NaN", "null", `\N`, "?")
}

// placeholder reports whether a cell is missing among numbers, although it may be the name of a class.
func placeholder(cell []byte) bool { return oneOf(cell, "none", "-") }

func oneOf(cell []byte, words ...string) bool {
	for _, word := range words {
		if len(cell) == len(word) && strings.EqualFold(string(cell), word) {
			return true
		}
	}
	return false
}

// number is a cell as read with each decimal mark.
type number struct {
	value    [2]float64
	valid    [2]bool
	currency rune // 0: none
}

func (n number) ok() bool { return n.valid[point] || n.valid[comma] }

// ambiguous reports whether the value depends on the decimal mark.
func (n number) ambiguous() bool {
	return n.valid[point] && n.valid[comma] && n.value[point] != n.value[comma]
}

// parseNumber reads a cell as a spreadsheet displays it.
func parseNumber(cell []byte) number {
	if n := parseShort(cell); n.ok() {
		return n
	}
	if n := parseDigits(cell); n.ok() || len(cell) == 0 {
		return n
	}
	const longest = 400 // of a decorated number; longer text is not worth examining
	if len(cell) > longest {
		return number{}
	}
	text, currency := undecorate(decode(cell))
	n := parseDigits([]byte(text))
	if !n.ok() { // infinity, NaN and hexadecimal notation
		if v, err := strconv.ParseFloat(text, 64); err == nil && !math.IsNaN(v) {
			n = number{value: [2]float64{v, v}, valid: [2]bool{true, true}}
		}
	}
	n.currency = currency
	return n
}

// parseShort is a faster parseDigits for most cells: up to 15 digits with at most one mark, which cannot be one that
// groups thousands. Both the digits and the power of ten are exact, so their quotient is correctly rounded.
func parseShort(cell []byte) (n number) {
	sign := 1.0
	if len(cell) > 0 && cell[0] == '-' {
		sign, cell = -1, cell[1:]
	}
	if len(cell) == 0 || len(cell) > 15 {
		return n
	}
	var whole int64
	at := -1
	for i, c := range cell {
		switch {
		case c >= '0' && c <= '9':
			whole = 10*whole + int64(c-'0')
		case (c == '.' || c == ',') && at < 0 && i > 0:
			at = i
		default:
			return n
		}
	}
	v, decimals := sign*float64(whole), len(cell)-at-1
	switch {
	case at < 0:
		n.valid = [2]bool{true, true}
	case decimals == 3 && at <= 3 && cell[0] != '0':
		return n
	default:
		v /= math.Pow10(decimals)
		n.valid = [2]bool{point: cell[at] == '.', comma: cell[at] == ','}
	}
	n.value = [2]float64{v, v}
	return n
}

// plainSigns replaces typographic signs.
var plainSigns = strings.NewReplacer("\u2212", "-", "\u00a0", " ", "\u202f", " ", "\u2009", " ", "’", "'")

// undecorate removes one currency sign, and rewrites truth values, full-width digits and the negative numbers of
// accountants: (5) and 5-.
func undecorate(text string) (plain string, currency rune) {
	switch {
	case strings.EqualFold(text, "true"):
		return "1", 0
	case strings.EqualFold(text, "false"):
		return "0", 0
	}
	text = plainSigns.Replace(width.Fold.String(text))
	if i := strings.IndexFunc(text, func(r rune) bool { return unicode.Is(unicode.Sc, r) }); i >= 0 {
		currency, _ = utf8.DecodeRuneInString(text[i:])
		before, after := strings.TrimSpace(text[:i]), strings.TrimSpace(text[i+utf8.RuneLen(currency):])
		if strings.ContainsAny(before, digits) && strings.ContainsAny(after, digits) {
			return "", 0
		}
		text = before + after
	}
	if strings.HasPrefix(text, "(") && strings.HasSuffix(text, ")") {
		return "-" + text[1:len(text)-1], currency
	}
	if rest, ok := strings.CutSuffix(text, "-"); ok {
		return "-" + rest, currency
	}
	return text, currency
}

const digits = "0123456789"

// parseDigits reads a number that has only a sign, digits, marks and an exponent.
func parseDigits(cell []byte) (n number) {
	n.value[point], n.valid[point] = parseWith(cell, '.', ',')
	if bytes.IndexByte(cell, '.') < 0 && bytes.IndexByte(cell, ',') < 0 {
		n.value[comma], n.valid[comma] = n.value[point], n.valid[point]
	} else {
		n.value[comma], n.valid[comma] = parseWith(cell, ',', '.')
	}
	return n
}

// parseWith reads a number whose whole part may be grouped by the group mark, by spaces or by apostrophes. A number
// that is too large is infinite.
func parseWith(cell []byte, decimal, group byte) (float64, bool) {
	var buffer [32]byte
	plain, rest := buffer[:0], cell
	if len(rest) > 0 && (rest[0] == '-' || rest[0] == '+') {
		plain, rest = append(plain, rest[0]), rest[1:]
	}
	count := leadingDigits(rest)
	plain = append(plain, rest[:count]...)
	grouped := count >= 1 && count <= 3 && rest[0] != '0' && count < len(rest) &&
		(rest[count] == group || rest[count] == ' ' || rest[count] == '\'')
	if rest = rest[count:]; grouped {
		if plain, rest = appendGroups(plain, rest, count); plain == nil {
			return 0, false
		}
	}
	if len(rest) > 0 && rest[0] == decimal {
		fraction := leadingDigits(rest[1:])
		plain, rest, count = append(append(plain, '.'), rest[1:1+fraction]...), rest[1+fraction:], count+fraction
	}
	if count == 0 || len(rest) > 0 && (grouped || rest[0] != 'e' && rest[0] != 'E') {
		return 0, false
	}
	v, err := strconv.ParseFloat(string(append(plain, rest...)), 64)
	return v, err == nil || math.IsInf(v, 0)
}

// appendGroups appends the digits of the groups that start rest and follow a first group of the given length. It
// returns nil unless they are groups of three, or Indian groups of two before a last one of three.
func appendGroups(plain, rest []byte, first int) (longer, after []byte) {
	mark := rest[0]
	size := leadingDigits(rest[1:])
	if size != 3 && (size != 2 || mark != ',' || first > 2) {
		return nil, nil
	}
	for {
		count := leadingDigits(rest[1:])
		plain, rest = append(plain, rest[1:1+count]...), rest[1+count:]
		last := len(rest) == 0 || rest[0] != mark
		switch {
		case last && count == 3:
			return plain, rest
		case last || count != size:
			return nil, nil
		}
	}
}

func leadingDigits(text []byte) int {
	for i, c := range text {
		if c < '0' || c > '9' {
			return i
		}
	}
	return len(text)
}
