package settings

import (
	"cmp"
	"encoding"
	"fmt"
	"reflect"
	"strconv"
	"strings"
)

// Choices is implemented by string types with a fixed set of valid values.
type Choices interface{ Choices() []string }

// zeroRecorder is a section in which a key that is set to zero differs from an omitted one, although its field is no
// pointer. It is told of every key that was decoded, and must also be a zeroKeeper.
type zeroRecorder interface{ decoded(key string) }

// decoder fills structs from the tree and reports mismatches.
type decoder struct {
	root   reflect.Type // the top-level type, to suggest where a misplaced key belongs; nil ignores unknown keys
	report func(path string, at position, what, hint string)
	warn   func(path, id, what, hint string) // optional
	keys   *keyIndex                         // of root; built for the first unknown key

	// reuse has lists that are known to decode without a problem. If record is not nil, the decoder adds its lists
	// there.
	reuse, record map[*node]reflect.Value
}

// value fills v from n.
func (d *decoder) value(path string, n *node, v reflect.Value, r rules) {
	if n.kind == unusable {
		return
	}
	if t, ok := v.Addr().Interface().(*Tree); ok {
		t.node = n
		return
	}
	if v.Kind() == reflect.Pointer {
		if n.kind == null {
			return
		}
		fresh := reflect.New(v.Type().Elem())
		if !v.IsNil() {
			fresh.Elem().Set(v.Elem())
		}
		d.value(path, n, fresh.Elem(), r)
		v.Set(fresh)
		return
	}
	if u, ok := v.Addr().Interface().(encoding.TextUnmarshaler); ok {
		d.text(path, n, u)
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		d.structure(path, n, v)
	case reflect.Map:
		d.dictionary(path, n, v)
	case reflect.Slice:
		d.list(path, n, v, r)
	default:
		d.scalar(path, n, v, r)
	}
}

// expect checks the kind of n and reports a mismatch. A null is accepted as an absent map or list.
func (d *decoder) expect(path string, n *node, k kind) bool {
	if n.kind == k {
		return true
	}
	if n.kind == null && k != scalar {
		return false
	}
	what, hint := fmt.Sprintf("expected %s, got %s", k, n.kind), ""
	switch {
	case n.kind == null && n.text == "":
		what, hint = "has no value", "give one, or remove the key"
	case n.kind == null:
		what, hint = "YAML reads "+n.text+" as no value", fmt.Sprintf("write %q for that text, or remove it", n.text)
	case n.kind == scalar && k == sequence:
		what, hint = "expected a list, got "+quoted(n), "write [a, b], or one line with - and a space for each item"
	case n.kind == scalar:
		what, hint = "expected a map, got "+quoted(n), "write key: value pairs below it"
		if cause, fix := diagnosePair(n.text); cause != "" {
			what, hint = cause, fix
		}
	}
	d.report(path, n.at, what, hint)
	return false
}

func quoted(n *node) string {
	if n.plain == number || n.plain == boolean {
		return n.text
	}
	return strconv.Quote(n.text)
}

// text decodes a scalar with UnmarshalText.
func (d *decoder) text(path string, n *node, u encoding.TextUnmarshaler) {
	if !d.expect(path, n, scalar) {
		return
	}
	if err := u.UnmarshalText([]byte(n.text)); err != nil {
		what, hint, _ := strings.Cut(err.Error(), "; ")
		d.report(path, n.at, what, hint)
	}
}

func (d *decoder) structure(path string, n *node, v reflect.Value) {
	fields := fieldsOf(v.Type())
	main, short := lookup(fields, mainKey(path))
	if cause, _ := diagnosePair(n.text); short && n.kind == scalar && cause == "" { // longForm has declined it
		d.report(path, n.at, quoted(n)+" does not say which key it sets",
			fmt.Sprintf("name the key, as in {%s: ...}; known here: %s", main.name, strings.Join(namesOf(fields), ", ")))
		return
	}
	if !d.expect(path, n, mapping) {
		if n.kind == null {
			d.missing(path, n, fields)
		}
		return
	}
	for _, name := range n.keys {
		e := n.field[name]
		f, ok := lookup(fields, name)
		if !ok {
			d.unknown(path, name, e.key, fields)
			continue
		}
		d.value(join(path, name), e.value, v.FieldByIndex(f.index), f.rules)
		if s, ok := v.Addr().Interface().(zeroRecorder); ok {
			s.decoded(name)
		}
	}
	d.missing(path, n, fields)
}

func lookup(fields []field, name string) (field, bool) {
	for _, f := range fields {
		if f.name == name {
			return f, true
		}
	}
	return field{}, false
}

func (d *decoder) missing(path string, n *node, fields []field) {
	for _, f := range fields {
		if _, ok := n.field[f.name]; f.rules.required && !ok {
			d.report(join(path, f.name), n.at, "missing", "add it")
		}
	}
}

func namesOf(fields []field) []string {
	names := make([]string, len(fields))
	for i, f := range fields {
		names[i] = f.name
	}
	return names
}

// unknown reports a key that matches no field.
func (d *decoder) unknown(path, name string, at position, fields []field) {
	if d.root == nil {
		return
	}
	if d.keys == nil {
		d.keys = newKeyIndex(d.root)
	}
	hint := cmp.Or(d.keys.variable(name, at), d.keys.hint(path, name, namesOf(fields)))
	what := fmt.Sprintf("unknown key %q", name)
	if at.line == 0 {
		what = fmt.Sprintf("unknown key %q", join(path, name))
	}
	d.report("", at, what, hint)
}

func (d *decoder) dictionary(path string, n *node, v reflect.Value) {
	if !d.expect(path, n, mapping) {
		return
	}
	all := reflect.MakeMap(v.Type())
	for _, key := range v.MapKeys() {
		all.SetMapIndex(key, v.MapIndex(key))
	}
	for _, name := range n.keys {
		item := reflect.New(v.Type().Elem()).Elem()
		d.value(join(path, name), n.field[name].value, item, rules{item: true})
		all.SetMapIndex(reflect.ValueOf(name).Convert(v.Type().Key()), item)
	}
	v.Set(all)
}

func (d *decoder) list(path string, n *node, v reflect.Value, r rules) {
	if known, ok := d.reuse[n]; ok && known.Type() == v.Type() {
		v.Set(known)
		return
	}
	if n.spaced && n.at.text != "" && v.Type() == reflect.TypeFor[[]Tree]() && d.warn != nil {
		d.warn(path, "W016", n.at.text+" is read as two values, although a space follows other commas",
			"put a space after each comma between values, and write numbers without commas")
	}
	r.item = true
	if !d.expect(path, n, sequence) {
		if n.kind == null {
			v.SetZero()
		}
		return
	}
	all := reflect.MakeSlice(v.Type(), len(n.items), len(n.items))
	for i, item := range n.items {
		d.value(join(path, n.label(i)), item, all.Index(i), r)
	}
	v.Set(all)
	if d.record != nil {
		d.record[n] = all
	}
}
