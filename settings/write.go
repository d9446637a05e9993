package settings

import (
	"cmp"
	"encoding"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml"
)

// Write encodes config as YAML that Load reads back over the same defaults. Both arguments point to structs of one
// type. Fields that are zero in both are omitted.
func Write(w io.Writer, config, defaults any) error { return write(w, config, defaults, nil) }

// Write is like the function Write, but keeps the zeros that d's sources set: all, or those below the given top-level
// keys. In a section that Overlay applies, a zero differs from an omitted key.
func (d *Document) Write(w io.Writer, config, defaults any, keys ...string) error {
	given := d.root
	if len(keys) > 0 {
		given = newMapping(d.root.at)
		for _, key := range keys {
			given.put(key, d.root.field[key])
		}
	}
	return write(w, config, defaults, given)
}

func write(w io.Writer, config, defaults any, given *node) error {
	tree, _ := plain(reflect.Indirect(reflect.ValueOf(config)), reflect.Indirect(reflect.ValueOf(defaults)), given)
	text, err := yaml.MarshalWithOptions(tree, yaml.Indent(2), yaml.IndentSequence(true))
	if err != nil {
		return fmt.Errorf("write configuration: %w", err)
	}
	_, err = w.Write(text)
	return err
}

// Get returns the value at a dotted key of config as a scalar, a []any or a map[string]any, and reports whether Write
// would write it. It reports false for an unknown key.
func Get(config, defaults any, key string) (any, bool) {
	v, base := reflect.Indirect(reflect.ValueOf(config)), reflect.Indirect(reflect.ValueOf(defaults))
	kept := false
	for name := range strings.SplitSeq(key, ".") {
		if v.Kind() != reflect.Struct {
			return nil, false
		}
		fields := fieldsOf(v.Type())
		i := slices.IndexFunc(fields, func(f field) bool { return f.name == name })
		if i < 0 {
			return nil, false
		}
		kept = keepsZero(v, name)
		v, base = v.FieldByIndex(fields[i].index), base.FieldByIndex(fields[i].index)
	}
	value, needed := plain(v, base, nil)
	return literal(value), needed || kept
}

// zeroKeeper is a section that reports which of its zero fields must be written. See zeroRecorder.
type zeroKeeper interface{ keepsZero(key string) bool }

func keepsZero(section reflect.Value, key string) bool {
	s, ok := section.Interface().(zeroKeeper)
	return ok && s.keepsZero(key)
}

// literal removes what is specific to YAML from a result of plain.
func literal(value any) any {
	switch v := value.(type) {
	case verbatim:
		return literal(string(v))
	case string:
		return strings.ReplaceAll(v, "$$", "$") // reverses escape
	case []any:
		for i := range v {
			v[i] = literal(v[i])
		}
	case yaml.MapSlice:
		fields := map[string]any{}
		for _, item := range v {
			fields[item.Key.(string)] = literal(item.Value)
		}
		return fields
	}
	return value
}

// plain converts v to maps, lists and scalars, and reports whether it must be written: whether v or base is non-zero,
// or a source sets it. given is v's node in the sources, or nil.
func plain(v, base reflect.Value, given *node) (any, bool) {
	needed := given != nil || !v.IsZero() || !reflect.DeepEqual(v.Interface(), base.Interface())
	if t, ok := v.Interface().(Tree); ok {
		if t.node == nil {
			return nil, false
		}
		return t.node.raw(), true
	}
	if m, ok := v.Interface().(encoding.TextMarshaler); ok && v.Kind() != reflect.Pointer {
		text, err := m.MarshalText()
		return escape(string(text)), needed && err == nil
	}
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			return nil, false
		}
		under := reflect.Zero(v.Type().Elem())
		if !base.IsNil() {
			under = base.Elem()
		}
		value, _ := plain(v.Elem(), under, given)
		return value, true
	case reflect.Struct:
		return plainStruct(v, base, given)
	case reflect.Map:
		return plainMap(v), v.Len() > 0
	case reflect.Slice:
		list := make([]any, v.Len())
		for i := range list {
			list[i], _ = plain(v.Index(i), reflect.Zero(v.Type().Elem()), given.below(strconv.Itoa(i)))
		}
		return list, given != nil || v.Len() > 0 || base.Len() > 0
	case reflect.String:
		return escape(v.String()), needed
	default:
		return v.Interface(), needed
	}
}

// escape protects text from what Load does to a value: it doubles the dollar signs of variable references, and quotes
// what would be taken for a pasting mistake.
func escape(text string) any {
	if reference.MatchString(text) {
		text = strings.ReplaceAll(text, "$", "$$")
	}
	if unquote(text) != text || unclosed.MatchString(text) || hiddenComment.MatchString(text) ||
		strings.HasPrefix(text, "?") { // the library leaves this unquoted
		return verbatim(text)
	}
	return text
}

// verbatim is a string that is written in quotes.
type verbatim string

// MarshalYAML implements yaml.BytesMarshaler.
func (v verbatim) MarshalYAML() ([]byte, error) {
	return []byte(strconv.QuoteToGraphic(string(v))), nil
}

func plainMap(v reflect.Value) any {
	entries := yaml.MapSlice{}
	for _, key := range v.MapKeys() {
		value, _ := plain(v.MapIndex(key), reflect.Zero(v.Type().Elem()), nil)
		entries = append(entries, yaml.MapItem{Key: key.String(), Value: value})
	}
	slices.SortFunc(entries, func(a, b yaml.MapItem) int { return cmp.Compare(a.Key.(string), b.Key.(string)) })
	return entries
}

func plainStruct(v, base reflect.Value, given *node) (any, bool) {
	fields := yaml.MapSlice{}
	for _, f := range fieldsOf(v.Type()) {
		value, needed := plain(v.FieldByIndex(f.index), base.FieldByIndex(f.index), given.below(f.name))
		if needed || keepsZero(v, f.name) {
			fields = append(fields, yaml.MapItem{Key: f.name, Value: value})
		}
	}
	return fields, given != nil || len(fields) > 0
}
