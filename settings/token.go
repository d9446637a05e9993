package settings

import (
	"regexp"
	"strings"
	"unicode"

	"github.com/goccy/go-yaml/token"
)

// scalarTypes has the types of the tokens that are scalars.
var scalarTypes = map[token.Type]scalarType{
	token.StringType: text, token.SingleQuoteType: text, token.DoubleQuoteType: text, token.NullType: text,
	token.BoolType: boolean, token.IntegerType: number, token.BinaryIntegerType: number, token.OctetIntegerType: number,
	token.HexIntegerType: number, token.FloatType: number, token.InfinityType: number, token.NanType: number,
}

func isScalar(t *token.Token) bool { return scalarTypes[t.Type] != untyped }

func isQuoted(t *token.Token) bool {
	return t.Type == token.SingleQuoteType || t.Type == token.DoubleQuoteType
}

var (
	// windowsPath matches the source text of a path with backslashes in double quotes. The path has a root, or ends in
	// an extension.
	windowsPath = regexp.MustCompile(`^"(([A-Za-z]:|\.\.?|~)\\.*|[\pL\pN_.-]+(\\[\pL\pN_.-]+)+\.\w+)"$`)
	// typographic matches a text in typographic quotes, and its content.
	typographic = regexp.MustCompile(`^(?:[“”„«]([^“”„«»]*)[“”»]|[‘’‚]([^‘’‚]*)[‘’])$`)
	// unclosed matches a text whose typographic quotes did not protect a comma or a comment sign.
	unclosed = regexp.MustCompile(`^[“„‘‚][^“”‘’"']*$`)
	// hiddenComment matches a comment sign that YAML ignores because of the kind of space before it.
	hiddenComment = regexp.MustCompile(`[\x{a0}\x{2000}-\x{200b}\x{202f}\x{3000}]#`)
)

// scalar converts a token to a node.
func (p *sourceParser) scalar(t *token.Token) *node {
	s := &node{at: p.at(t), plain: scalarTypes[t.Type], text: t.Value}
	written := strings.TrimSpace(t.Origin)
	switch {
	case t.Type == token.NullType:
		s.kind = null
		return s
	case t.Type == token.DoubleQuoteType && strings.ContainsFunc(s.text, isEscaped) && windowsPath.MatchString(written):
		return p.reject(s, backslashCause, backslashHint)
	case isQuoted(t):
		return p.checked(s)
	case strings.Contains(written, "\t") && strings.ReplaceAll(written, "\t", "") == s.text:
		s.plain, s.text = text, written // the lexer drops tabs
	}
	if hiddenComment.MatchString(s.text) {
		return p.reject(s, "the comment is read as part of the value", "type a plain space before the #")
	}
	if unclosed.MatchString(s.text) {
		return p.reject(s, "YAML does not read typographic quotes", `use " instead`)
	}
	s.text = unquote(s.text)
	return p.checked(s)
}

// unquote removes what word processors and web pages put around a value: invisible characters and typographic quotes.
func unquote(value string) string {
	value = strings.TrimFunc(value, isInvisible)
	if m := typographic.FindStringSubmatch(value); m != nil {
		return m[1] + m[2]
	}
	return value
}

// isEscaped reports whether r is what a backslash and a letter or underscore become in double quotes.
func isEscaped(r rune) bool {
	return unicode.IsControl(r) || strings.ContainsRune("\u00a0\u2028\u2029", r)
}

// checked verifies the encoding of a scalar and substitutes its variables.
func (p *sourceParser) checked(s *node) *node {
	if p.source.miscoded(s.text) {
		return p.reject(s, notUTF8, saveAsUTF8)
	}
	p.expand(s)
	s.at.text = s.text
	return s
}

func (p *sourceParser) reject(s *node, what, hint string) *node {
	p.report(s.at, what, hint)
	s.kind = unusable
	return s
}
