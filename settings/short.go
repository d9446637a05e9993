package settings

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
)

// mainKeys gives, by the key of a section, the key that a single value sets: codec: int8 is codec: {kind: int8}. A
// row applies only where the section has that key. "[]" marks the items of a list.
var mainKeys = map[string]string{
	"peers": "count", "topology": "graph", "task": "dataset", "codec": "kind", "schedule": "kind", "lr_schedule": "kind",
	"estimator": "kind", "shards": "count", "stop": "time", "compute": "step", "link": "latency", "data": "partition",
	"partitions[]": "partition", "worker": "kind", "discovery": "mdns", "identity": "key_file", "access": "key_file",
	"checkpoint": "dir", "observe": "http", "events": "file", "output": "dir",
}

// mainKey returns the row of mainKeys for the section at path, or "".
func mainKey(path string) string { return mainKeys[path[strings.LastIndex(path, ".")+1:]] }

// fileForms gives, by the key of a section, what a file name in its place sets: the main key to kind, and key to the
// name.
var fileForms = map[string]struct{ kind, key string }{
	"topology": {"file", "file"},
	"task":     {"csv", "path"},
}

// ShortForm returns the key that a single value sets in the section with the given key, or "". If the value may also
// be a file name, file is the key that it then sets.
func ShortForm(section string) (main, file string) { return mainKeys[section], fileForms[section].key }

// FileName is the regular expression by which a short form is a file name: it has a folder or an extension.
const FileName = `[/\\]|\.[A-Za-z]\w*$`

var (
	fileName = regexp.MustCompile(FileName)
	// notName matches what is more likely a switch, a number or a time than the name of a file.
	notName = regexp.MustCompile(`(?i)^(true|false|yes|no|on|off|none|(en|dis)abled?|never|always|auto|default|all|` +
		`debug|info|([0-9][0-9.,]* ?[a-z]*)+)$`)
	firstWord = regexp.MustCompile(`^(\w+)[\s:=]`)
)

// longForm returns the map that the scalar n stands for in a section of type t, or n if there is none.
func longForm(section string, n *node, t reflect.Type) *node {
	fields := fieldsOf(t)
	main, ok := lookup(fields, mainKeys[section])
	if !ok || strings.TrimSpace(n.text) == "" || isMistypedPair(n.text, main.name, fields) {
		return n
	}
	long := newMapping(n.at)
	if form, ok := fileForms[section]; ok && fileName.MatchString(n.text) {
		long.put(main.name, entry{n.at, &node{at: n.at, plain: text, text: form.kind}})
		long.put(form.key, entry{n.at, n})
		return long
	}
	if slices.Contains([]string{"dir", "file", "key_file"}, main.name) {
		// Any text is a valid name, so no later check would notice that another key was meant.
		isChoice := func(f field) bool { return slices.Contains(f.rules.enum, strings.ToLower(n.text)) }
		if slices.ContainsFunc(fields, isChoice) || notName.MatchString(n.text) {
			return n
		}
	}
	long.put(main.name, entry{n.at, n})
	return long
}

// isMistypedPair reports whether text is a key and a value without the colon and space between them, and so is not a
// value for the key main.
func isMistypedPair(text, main string, fields []field) bool {
	if m := firstWord.FindStringSubmatch(text); m != nil && slices.Contains(namesOf(fields), m[1]) {
		return true
	}
	cause, _ := diagnosePair(text)
	return cause != "" && main != "http" // host:port
}

// normal returns a copy of n, the value of the key section with type t, in which short forms are written out and dotted
// keys are nested. Layers are merged in this form.
func (d *Document) normal(section string, n *node, t reflect.Type) *node {
	t = container(t)
	if t == nil {
		return n
	}
	switch {
	case t.Kind() == reflect.Struct && n.kind == scalar:
		return longForm(section, n, t)
	case t.Kind() == reflect.Slice && n.kind == scalar && n.plain == untyped:
		return d.normal(section, separate(n), t)
	case t.Kind() == reflect.Slice && n.kind == sequence:
		list := &node{kind: sequence, at: n.at, spaced: n.spaced, items: make([]*node, len(n.items))}
		for i, item := range n.items {
			list.items[i] = d.normal(section+"[]", item, t.Elem())
		}
		list.indexNames()
		return list
	case t.Kind() != reflect.Slice && n.kind == mapping:
		m := newMapping(n.at)
		for _, name := range n.keys {
			e := n.field[name]
			if first, rest, ok := strings.Cut(name, "."); ok && t.Kind() == reflect.Struct && below(t, first) != nil {
				inner := newMapping(e.key)
				inner.put(rest, e)
				name, e.value = first, inner
			}
			e.value = d.normal(name, e.value, below(t, name))
			d.graft(m, name, e)
		}
		return m
	}
	return n
}

// graft adds a key to a map of the same layer, which may already have it from a dotted key.
func (d *Document) graft(m *node, name string, e entry) {
	before, ok := m.field[name]
	switch {
	case !ok:
		m.put(name, e)
	case before.value.kind == mapping && e.value.kind == mapping:
		before.value = d.own(before.value)
		m.put(name, before)
		for _, key := range e.value.keys {
			d.graft(before.value, key, e.value.field[key])
		}
	default:
		d.report("", e.key, fmt.Sprintf("key %q is there twice, first in line %d", name, before.key.line), "remove one")
	}
}

// separate splits the comma-separated text by which flags and environment variables may give a list.
func separate(n *node) *node {
	list := &node{kind: sequence, at: n.at}
	if n.text == "" {
		return list
	}
	for part := range strings.SplitSeq(n.text, ",") {
		item := &node{at: n.at, text: strings.TrimSpace(part), plain: untyped}
		item.at.text = item.text
		list.items = append(list.items, item)
	}
	return list
}

// container returns t without pointers if its values are written as maps or lists, and otherwise nil.
func container(t reflect.Type) reflect.Type {
	if t == nil {
		return nil
	}
	switch kind := t.Kind(); {
	case kind == reflect.Pointer:
		return container(t.Elem())
	case kind != reflect.Struct && kind != reflect.Map && kind != reflect.Slice,
		t == reflect.TypeFor[Tree](), reflect.PointerTo(t).Implements(unmarshaler):
		return nil
	}
	return t
}

// below returns the type of a key or item of t, or nil.
func below(t reflect.Type, step string) reflect.Type {
	if t = container(t); t == nil {
		return nil
	}
	if t.Kind() != reflect.Struct {
		return t.Elem()
	}
	if f, ok := lookup(fieldsOf(t), step); ok {
		return t.FieldByIndex(f.index).Type
	}
	return nil
}
