package settings

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// This file names the causes of common typing and pasting mistakes.

const (
	commaHint      = "write numbers with a decimal point and no thousands separator, as in 0.001 or 1000"
	backslashCause = "a backslash in double quotes starts an escape sequence"
	backslashHint  = "put the path in single quotes, or write / instead"
	notUTF8        = "this text is not UTF-8, but in a code page such as Windows-1252"
	saveAsUTF8     = "save the file as UTF-8"
)

var (
	// commaNumber matches a number with a comma, and its unit.
	commaNumber = regexp.MustCompile(`^[-+]?[0-9][0-9.]*(,[0-9][0-9.]*)+( ?[a-zA-Z%/]+|[eE][-+]?[0-9]+)?$`)
	// misleadingComma matches two items of a list that were more likely meant as one number.
	misleadingComma = regexp.MustCompile(`^-?0,|,0[0-9]|,[0-9]{3}$`)

	tabIndent     = regexp.MustCompile(`^ *\t`)
	withoutSpace  = regexp.MustCompile(`^[ -]*([A-Za-z_][\w.]+):([^\s/\\])`)
	withEquals    = regexp.MustCompile(`^[ -]*([A-Za-z_][\w.]*) *= *(\S*)`)
	tightDash     = regexp.MustCompile(`^ *-[\w/"']`)
	sectionHeader = regexp.MustCompile(`^\[[\w.]+\]$`)
	loneBackslash = regexp.MustCompile(`"[^"]*\\[^"\\]|\\"$`)
	flowVariable  = regexp.MustCompile(`[\[{][^"']*\$\{`)
)

// diagnoseLine returns the likely cause of a syntax error in a line, and its fix. Both are empty if it finds none.
func diagnoseLine(line string) (what, hint string) {
	line, _, _ = strings.Cut(line, " #")
	switch {
	case tabIndent.MatchString(line):
		return "the line is indented with a tab", "indent with spaces"
	case strings.HasPrefix(line, "```"):
		return "this is a Markdown code fence", "remove the lines with ```"
	case loneBackslash.MatchString(line):
		return backslashCause, backslashHint
	case flowVariable.MatchString(line):
		return "a variable inside brackets needs quotes", `write "${NAME}"`
	case tightDash.MatchString(line):
		return "no space after the dash of a list item", "add one"
	case sectionHeader.MatchString(line):
		return "this is a section of an INI or TOML file", "write YAML: " + strings.Trim(line, "[]") +
			": and then its keys, indented"
	case lookalike(line) != "":
		return "this line is not YAML", lookalike(line)
	}
	return diagnosePair(line)
}

// diagnosePair recognises a key and a value that are not separated by a colon and a space.
func diagnosePair(text string) (what, hint string) {
	if m := withoutSpace.FindStringSubmatch(text); m != nil {
		return "no space after the colon", fmt.Sprintf("write %q and then the value", m[1]+": ")
	}
	if m := withEquals.FindStringSubmatch(text); m != nil {
		return "YAML does not use = between a key and its value", "write " + m[1] + ": " + m[2]
	}
	return "", ""
}

// isInvisible reports whether r is a space outside ASCII, or has no width.
func isInvisible(r rune) bool {
	return r >= utf8.RuneSelf && unicode.IsSpace(r) || strings.ContainsRune("\u00ad\u200b\u200e\u200f\u2060\ufeff", r) ||
		'\u202a' <= r && r <= '\u202e'
}

// lookalike returns a hint about the first character of text that is easily mistaken for an ASCII one, or "".
func lookalike(text string) string {
	for _, r := range text {
		var name, fix string
		switch {
		case r == '\x1b':
			name, fix = "a terminal's colour code", "delete it"
		case r < utf8.RuneSelf:
			continue
		case unicode.IsSpace(r):
			name, fix = "a no-break or other special space", "type a plain space"
		case isInvisible(r):
			name, fix = "an invisible character", "delete it"
		case unicode.Is(unicode.Pd, r) || r == '−' || r == '•':
			name, fix = "a typographic dash or bullet", "type -"
		case strings.ContainsRune("“”„‘’‚«»", r):
			name, fix = "a typographic quote", `type " or '`
		case '！' <= r && r <= '～':
			name, fix = "a full-width character", "type "+string(r-'！'+'!')
		case r == utf8.RuneError:
			name, fix = "a byte that is not UTF-8", saveAsUTF8
		default:
			continue
		}
		return fmt.Sprintf("it contains %s (%U): %s", name, r, fix)
	}
	return ""
}

// explain adds to the hint of a problem what is unusual about the text at its position.
func explain(text, hint string) string {
	cause := lookalike(text)
	if commaNumber.MatchString(text) {
		cause = text + " has a comma: " + commaHint
	}
	if cause == "" || hint == "" {
		return cause + hint
	}
	return cause + "; " + hint
}
