package settings

import (
	"slices"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml"
)

// Tree is an undecoded YAML value, such as one entry of a sweep. It keeps its position, so that problems found when it
// is applied as an Override point to where it was written.
type Tree struct{ node *node }

// String formats the value in YAML flow style.
func (t Tree) String() string {
	var b strings.Builder
	if t.node != nil {
		t.node.inline(&b)
	}
	return b.String()
}

func (n *node) inline(b *strings.Builder) {
	switch n.kind {
	case mapping:
		b.WriteByte('{')
		for i, name := range n.keys {
			if i > 0 {
				b.WriteString(", ")
			}
			b.WriteString(name + ": ")
			n.field[name].value.inline(b)
		}
		b.WriteByte('}')
	case sequence:
		b.WriteByte('[')
		for i, item := range n.items {
			if i > 0 {
				b.WriteString(", ")
			}
			item.inline(b)
		}
		b.WriteByte(']')
	case scalar:
		b.WriteString(n.text)
	case null, unusable:
	}
}

// MarshalText returns the same text as String.
func (t Tree) MarshalText() ([]byte, error) { return []byte(t.String()), nil }

// IsMap reports whether the value is a map.
func (t Tree) IsMap() bool { return t.node != nil && t.node.kind == mapping }

// IsScalar reports whether the value is a scalar.
func (t Tree) IsScalar() bool { return t.node != nil && t.node.kind == scalar }

// Get returns the value of a key, or the zero Tree.
func (t Tree) Get(key string) Tree {
	if !t.IsMap() {
		return Tree{}
	}
	return Tree{t.node.field[key].value}
}

// Without returns a map without one of its keys.
func (t Tree) Without(key string) Tree {
	if t.Get(key).node == nil {
		return t
	}
	rest := newMapping(t.node.at)
	for _, name := range t.node.keys {
		if name != key {
			rest.put(name, t.node.field[name])
		}
	}
	return Tree{rest}
}

// raw converts the tree to maps, lists and scalars for Write.
func (n *node) raw() any {
	switch n.kind {
	case mapping:
		fields := yaml.MapSlice{}
		for _, name := range n.keys {
			fields = append(fields, yaml.MapItem{Key: name, Value: n.field[name].value.raw()})
		}
		return fields
	case sequence:
		list := make([]any, len(n.items))
		for i, item := range n.items {
			list[i] = item.raw()
		}
		return list
	case scalar:
		return n.rawScalar()
	default:
		return nil
	}
}

// rawScalar returns a number or boolean if the scalar can be one, and text otherwise.
func (n *node) rawScalar() any {
	if n.plain == text || leadingZero.MatchString(n.text) {
		return escape(n.text)
	}
	if i, err := strconv.ParseInt(n.text, 10, 64); err == nil {
		return i
	}
	if u, err := strconv.ParseUint(n.text, 10, 64); err == nil {
		return u
	}
	if x, err := strconv.ParseFloat(n.text, 64); err == nil && decimalForm.MatchString(n.text) {
		return x
	}
	if truth := n.text == "true"; truth || n.text == "false" {
		return truth
	}
	return escape(n.text)
}

// Difference returns the first path at which two documents differ, or "", and both values. It ignores the subtrees in
// skip.
func (d *Document) Difference(other *Document, skip ...string) (path, mine, others string) {
	here, there := d.byPath(skip), other.byPath(skip)
	for _, v := range append(d.Values(), other.Values()...) {
		if here[v.Path] != there[v.Path] {
			return v.Path, here[v.Path], there[v.Path]
		}
	}
	return "", "", ""
}

func (d *Document) byPath(skip []string) map[string]string {
	values := map[string]string{}
	for _, v := range d.Values() {
		if !slices.ContainsFunc(skip, func(above string) bool { return within(v.Path, above) }) {
			values[v.Path] = strconv.Quote(v.Value)
		}
	}
	return values
}
