package settings

import (
	"fmt"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/token"
)

const (
	maxDepth = 200  // bounds the recursion of the parser
	maxKey   = 1024 // bytes; YAML has a similar limit
)

// sourceParser turns the text of one source into a tree. It reads the tokens of the YAML library itself, because the
// library's parser takes quadratic time in the number of keys.
type sourceParser struct {
	source   *source
	lookup   func(name string) (string, bool) // looks up variables; nil disables substitution
	problems Problems

	tokens token.Tokens // the unread tokens, without comments
	depth  int
	failed bool // by a syntax error, which is then the only problem
}

// document returns the tree, or nil if the text is empty or is not YAML.
func (p *sourceParser) document(text string) *node {
	p.tokenize(text)
	var root *node
	for len(p.tokens) > 0 {
		switch t := p.peek(); {
		case t.Type == token.DirectiveType:
			for p.next(); len(p.tokens) > 0 && p.peek().Position.Line == t.Position.Line; {
				p.next()
			}
		case isEnd(t):
			p.next()
		case root != nil:
			p.report(p.at(t), "a second document in one file", "give every document its own file")
			return root
		default:
			if root = p.block(); !isEnd(p.peek()) {
				p.unexpected(p.peek())
			}
		}
	}
	if p.failed {
		return nil
	}
	return root
}

func (p *sourceParser) tokenize(text string) {
	defer func() {
		if recover() != nil { // the lexer panics on some invalid input
			p.fail(position{source: p.source, line: 1, column: 1}, "this is not YAML", "")
		}
	}()
	p.tokens = slices.DeleteFunc(lexer.Tokenize(text), func(t *token.Token) bool { return t.Type == token.CommentType })
	if t := p.tokens.InvalidToken(); t != nil {
		p.syntax(p.at(t), t.Error, "")
	}
}

// endOfText follows the last token.
var endOfText = &token.Token{Type: token.DocumentEndType, Position: &token.Position{}}

func isEnd(t *token.Token) bool {
	return t.Type == token.DocumentHeaderType || t.Type == token.DocumentEndType
}

func (p *sourceParser) ahead(i int) *token.Token {
	if i >= len(p.tokens) {
		return endOfText
	}
	return p.tokens[i]
}

func (p *sourceParser) peek() *token.Token { return p.ahead(0) }

func (p *sourceParser) next() *token.Token {
	t := p.peek()
	p.tokens = p.tokens[min(1, len(p.tokens)):]
	return t
}

// accept reads the next token if it has the given type.
func (p *sourceParser) accept(kind token.Type) bool {
	return p.peek().Type == kind && p.next() != nil
}

func (p *sourceParser) at(t *token.Token) position {
	return position{source: p.source, line: max(1, t.Position.Line), column: max(1, t.Position.Column)}
}

func (p *sourceParser) report(at position, what, hint string) {
	if !p.failed {
		p.problems = append(p.problems, Problem{at: at, What: what, Hint: hint})
	}
}

// fail reports a problem that ends parsing.
func (p *sourceParser) fail(at position, what, hint string) *node {
	if !p.failed {
		p.problems, p.tokens, p.failed = Problems{{at: at, What: what, Hint: hint}}, nil, true
	}
	return &node{kind: unusable, at: at}
}

// syntax fails with the cause that the line shows, or else with what and hint.
func (p *sourceParser) syntax(at position, what, hint string) *node {
	if at.line <= len(p.source.lines) {
		if cause, fix := diagnoseLine(string(p.source.lines[at.line-1])); cause != "" {
			what, hint = cause, fix
		}
	}
	return p.fail(at, what, hint)
}

func (p *sourceParser) unexpected(t *token.Token) *node {
	if t == endOfText {
		return p.fail(p.source.start(), "the text ends where a value must follow", "complete its last line")
	}
	return p.syntax(p.at(t), fmt.Sprintf("did not expect %q here", t.Value),
		"write key: value, and indent the keys of one section equally")
}

// atKey reports whether the next tokens are a key and its colon.
func (p *sourceParser) atKey() bool {
	t := p.peek()
	return t.Type == token.MappingKeyType ||
		p.ahead(1).Type == token.MappingValueType && (isScalar(t) || t.Type == token.MergeKeyType)
}

// nest counts a level of nesting and returns the function that ends it.
func (p *sourceParser) nest() func() {
	if p.depth++; p.depth > maxDepth {
		p.fail(p.at(p.peek()), fmt.Sprintf("nested deeper than %d levels", maxDepth), "")
	}
	return func() { p.depth-- }
}

// block reads a value outside brackets.
func (p *sourceParser) block() *node {
	first := p.peek()
	column := first.Position.Column
	aligned := func() bool { return p.peek().Position.Column == column }
	switch {
	case first.Type == token.SequenceEntryType:
		defer p.nest()()
		list := &node{kind: sequence, at: p.at(first)}
		for aligned() && p.peek().Type == token.SequenceEntryType {
			list.items = append(list.items, p.after(p.next(), column))
		}
		return list
	case p.atKey():
		defer p.nest()()
		m := newMapping(p.at(first))
		for aligned() && p.atKey() {
			key, colon := p.key()
			p.add(m, key, p.after(colon, column))
		}
		return m
	default:
		return p.inline()
	}
}

// key reads a key and its colon.
func (p *sourceParser) key() (key, colon *token.Token) {
	explicit := p.accept(token.MappingKeyType)
	key, colon = p.next(), p.next()
	switch {
	case colon.Type != token.MappingValueType:
		p.fail(p.at(key), "a key must be a word", "")
	case !explicit && !isQuoted(key) && key.Position.Line != colon.Position.Line:
		p.overrun(key, colon)
	}
	return key, colon
}

// overrun fails at a text that the lexer has continued up to the colon of a later line.
func (p *sourceParser) overrun(text, colon *token.Token) {
	at := p.at(colon)
	if first := p.at(text); first.line <= len(p.source.lines) {
		if cause, _ := diagnoseLine(string(p.source.lines[first.line-1])); cause != "" {
			at = first
		}
	}
	p.syntax(at, fmt.Sprintf("this key continues the text of line %d", text.Position.Line),
		"indent the keys of one section equally, end each with a colon, and put no keys below a value")
}

// after reads the value that follows the colon of a key, or the dash of an item, that starts in column.
func (p *sourceParser) after(mark *token.Token, column int) *node {
	p.skipProperties()
	t := p.peek()
	sameLine, isItem := t.Position.Line == mark.Position.Line, t.Type == token.SequenceEntryType
	ofKey := mark.Type == token.MappingValueType
	sibling := t.Position.Column == column && (p.atKey() || isItem && !ofKey || isScalar(t) && !isQuoted(t))
	switch {
	case isEnd(t), !sameLine && (t.Position.Column < column || sibling):
		at := p.at(mark)
		at.column++
		return &node{kind: null, at: at}
	case sameLine && ofKey && p.atKey():
		p.key()
		return p.syntax(p.at(t), "a value with a colon and a space is read as another key", "put the value in quotes")
	case sameLine && ofKey && isItem:
		return p.fail(p.at(t), "a list starts on the line of its key", "start it on the next line, or write [a, b]")
	}
	return p.block()
}

const noAnchors = "anchors and aliases are not read"

// skipProperties reports and skips the anchors and tags before a value.
func (p *sourceParser) skipProperties() {
	for {
		switch at := p.at(p.peek()); {
		case p.accept(token.AnchorType):
			p.next()
			p.report(at, noAnchors, "write the value out")
		case p.accept(token.TagType):
			p.report(at, "tags are not read", "leave the ! out, or quote the value")
		default:
			return
		}
	}
}

// inline reads a scalar or a value in brackets.
func (p *sourceParser) inline() *node {
	p.skipProperties()
	switch t := p.next(); {
	case t.Type == token.SequenceStartType:
		list := &node{kind: sequence, at: p.at(t)}
		p.entries(t, token.SequenceEndType, "]", func() { p.flowItem(list) })
		return list
	case t.Type == token.MappingStartType:
		m := newMapping(p.at(t))
		p.entries(t, token.MappingEndType, "}", func() { p.flowPair(m) })
		return m
	case t.Type == token.AliasType:
		p.next()
		p.report(p.at(t), noAnchors, "write the value out")
		return &node{kind: unusable, at: p.at(t)}
	case t.Type == token.LiteralType, t.Type == token.FoldedType:
		return p.checked(&node{at: p.at(t), plain: text, text: p.next().Value})
	case isScalar(t):
		return p.scalar(t)
	default:
		return p.unexpected(t)
	}
}

// entries reads comma-separated entries up to the closing bracket.
func (p *sourceParser) entries(open *token.Token, end token.Type, bracket string, entry func()) {
	defer p.nest()()
	for !p.accept(end) {
		if isEnd(p.peek()) {
			p.syntax(p.at(open), "this "+open.Value+" is not closed", "add "+bracket)
			return
		}
		entry()
		if t := p.peek(); t.Type != end && !isEnd(t) && !p.accept(token.CollectEntryType) {
			p.syntax(p.at(t), fmt.Sprintf("expected a comma or the %s for line %d", bracket, open.Position.Line),
				"add it, or put the value in quotes")
			return
		}
	}
}

// joinColons makes one token of a text such as host:4001, which the lexer splits inside braces.
func (p *sourceParser) joinColons() {
	touches := func(t *token.Token) bool { return strings.HasPrefix(t.Origin, t.Value) && !isQuoted(t) }
	first, n := p.peek(), 1
	if !isScalar(first) || isQuoted(first) {
		return
	}
	parts := []string{first.Value}
	for ; p.ahead(n).Type == token.MappingValueType && isScalar(p.ahead(n+1)) && touches(p.ahead(n+1)); n += 2 {
		parts = append(parts, p.ahead(n+1).Value)
	}
	if n > 1 {
		joined := strings.Join(parts, ":")
		p.tokens = p.tokens[n-1:]
		p.tokens[0] = token.String(joined, joined, first.Position)
	}
}

func (p *sourceParser) flowItem(list *node) {
	p.joinColons()
	if p.atKey() {
		pair := newMapping(p.at(p.peek()))
		p.flowPair(pair)
		list.items = append(list.items, pair)
		return
	}
	list.spaced = list.spaced || len(list.items) > 0 && !strings.HasPrefix(p.peek().Origin, p.peek().Value)
	if joined := p.splitNumber(); misleadingComma.MatchString(joined) {
		list.at.text = joined // valid YAML, so it only explains a problem with the list or its items
	}
	item := p.inline()
	if item.kind == scalar && list.at.text != "" {
		item.at.text = list.at.text
	}
	list.items = append(list.items, item)
}

func (p *sourceParser) flowPair(m *node) {
	if !p.atKey() {
		if key := p.next(); isScalar(key) {
			p.add(m, key, &node{kind: null, at: p.at(key)})
		} else {
			p.unexpected(key)
		}
		return
	}
	key, colon := p.key()
	switch t := p.peek(); {
	case t.Type == token.CollectEntryType, t.Type == token.MappingEndType, t.Type == token.SequenceEndType:
		p.add(m, key, &node{kind: null, at: p.at(colon)})
	case p.splitNumber() != "" && p.ahead(3).Type != token.MappingValueType:
		p.fail(p.at(t), "the comma in "+p.splitNumber()+" ends the value", commaHint+", and other values in quotes")
	case p.atKey() && t.Position.Line == colon.Position.Line:
		p.syntax(p.at(t), "a value with a colon is read as another key", "add a comma, or put the value in quotes")
	default:
		p.add(m, key, p.inline())
	}
}

// splitNumber returns the next three tokens as one text if they are a comma between two digits, as in 0,001.
func (p *sourceParser) splitNumber() string {
	left, comma, right := p.ahead(0), p.ahead(1), p.ahead(2)
	if comma.Type != token.CollectEntryType || isQuoted(left) || isQuoted(right) ||
		!strings.HasPrefix(right.Origin, right.Value) {
		return ""
	}
	if joined := left.Value + "," + right.Value; commaNumber.MatchString(joined) {
		return joined
	}
	return ""
}

// add adds a key to a map, or reports why it cannot.
func (p *sourceParser) add(m *node, key *token.Token, value *node) {
	at, name := p.at(key), key.Value
	at.text = name
	before, twice := m.field[name]
	switch {
	case key.Type == token.MergeKeyType:
		p.report(at, noAnchors, "write the keys out")
	case !isScalar(key) || key.Type == token.NullType || len(name) > maxKey:
		p.report(at, "a key must be a word", "")
	case p.source.miscoded(name):
		p.fail(at, notUTF8, saveAsUTF8)
	case !isQuoted(key) && strings.TrimFunc(name, isInvisible) != name:
		p.fail(at, fmt.Sprintf("%q is not a key", name), lookalike(name))
	case twice:
		p.report(at, fmt.Sprintf("key %q is there twice, first in line %d", name, before.key.line), "remove one")
	default:
		m.put(name, entry{key: at, value: value})
	}
}
