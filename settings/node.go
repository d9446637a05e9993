package settings

import (
	"slices"
	"strconv"
	"strings"
)

// kind is the YAML kind of a node.
type kind int

const (
	scalar kind = iota
	mapping
	sequence
	null
	unusable // already reported as a problem
)

// String returns the kind's name for error messages.
func (k kind) String() string {
	return [...]string{"a value", "a map", "a list", "nothing", "nothing"}[k]
}

// node is a value in the tree into which all sources are merged before decoding.
type node struct {
	kind   kind
	at     position
	text   string // of a scalar, as it was written
	plain  scalarType
	keys   []string // of a mapping, in the order in which they were first seen
	field  map[string]entry
	items  []*node        // of a sequence
	names  map[string]int // of a sequence: the first item with each name
	spaced bool           // of a sequence in brackets: a space follows some comma
	owner  *Document      // the document that may modify the node while it loads
}

// entry is one key of a mapping and its value.
type entry struct {
	key   position
	value *node
}

// scalarType is the YAML type of a scalar. Values from flags and variables are untyped.
type scalarType int

const (
	untyped scalarType = iota
	text
	number
	boolean
)

func newMapping(at position) *node {
	return &node{kind: mapping, at: at, field: map[string]entry{}}
}

// put adds or replaces a key.
func (n *node) put(name string, e entry) {
	if _, ok := n.field[name]; !ok {
		n.keys = append(n.keys, name)
	}
	n.field[name] = e
}

// label returns the path element for a list item: its name, or else its index.
func (n *node) label(i int) string {
	if name := n.items[i].name(); name != "" {
		return name
	}
	return strconv.Itoa(i)
}

// name returns the value of the key "name" if it is usable as a path element.
func (n *node) name() string {
	if n.kind != mapping {
		return ""
	}
	e, ok := n.field["name"]
	if !ok || e.value.kind != scalar || strings.Contains(e.value.text, ".") {
		return ""
	}
	if _, err := strconv.Atoi(e.value.text); err == nil {
		return ""
	}
	return e.value.text
}

// indexNames records the names of the items of a list.
func (n *node) indexNames() {
	n.names = map[string]int{}
	for i, item := range slices.Backward(n.items) {
		if name := item.name(); name != "" {
			n.names[name] = i
		}
	}
}

// index finds an item by its name or its number; -1 if there is none.
func (n *node) index(label string) int {
	if i, ok := n.names[label]; ok {
		return i
	}
	if i, err := strconv.Atoi(label); err == nil && i >= 0 && i < len(n.items) {
		return i
	}
	return -1
}

// child follows the first step of path and returns the rest. Keys may contain dots, as in a sweep, so the longest
// match wins.
func (n *node) child(path []string) (below entry, rest []string, ok bool) {
	if n.kind == sequence {
		if i := n.index(path[0]); i >= 0 {
			return entry{key: n.items[i].at, value: n.items[i]}, path[1:], true
		}
	}
	for length := len(path); length > 0; length-- {
		if e, found := n.field[strings.Join(path[:length], ".")]; found {
			return e, path[length:], true
		}
	}
	return entry{}, nil, false
}

// below returns the value of a key or the item of an index, or nil. n may be nil.
func (n *node) below(step string) *node {
	if n == nil {
		return nil
	}
	e, _, _ := n.child([]string{step})
	return e.value
}

// find returns the entry at path, or its nearest existing ancestor and false.
func (n *node) find(path string) (entry, bool) {
	here := entry{key: n.at, value: n}
	for rest := split(path); len(rest) > 0; {
		below, after, ok := here.value.child(rest)
		if !ok {
			return here, false
		}
		here, rest = below, after
	}
	return here, true
}

func split(path string) []string {
	if path == "" {
		return nil
	}
	return strings.Split(path, ".")
}

func join(path, step string) string {
	if path == "" {
		return step
	}
	return path + "." + step
}
