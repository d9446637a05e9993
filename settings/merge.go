package settings

import (
	"maps"
	"reflect"
	"slices"
	"strings"
)

// own returns a version of n that d may modify. Documents share their other nodes.
func (d *Document) own(n *node) *node {
	if n.owner == d {
		return n
	}
	mine := *n
	mine.owner, mine.keys, mine.field, mine.items = d, slices.Clone(n.keys), maps.Clone(n.field), slices.Clone(n.items)
	return &mine
}

// merge returns base overridden by over. Maps are merged and all else is replaced.
func (d *Document) merge(base, over *node) *node {
	if base == nil || base.kind != mapping || over.kind != mapping {
		return over
	}
	both := d.own(base)
	for _, name := range over.keys {
		e := over.field[name]
		e.value = d.merge(both.field[name].value, e.value)
		both.put(name, e)
	}
	return both
}

// set returns base, the value of the key section with type t, with value merged in at path. It creates maps as needed.
// List items are addressed by name or index; it returns nil if there is no such item.
func (d *Document) set(section string, base *node, t reflect.Type, path []string, value *node) *node {
	if len(path) == 0 {
		return d.merge(base, d.normal(section, value, t))
	}
	if base != nil && base.kind == sequence {
		return d.setItem(section+"[]", base, below(t, ""), path, value)
	}
	if base == nil || base.kind != mapping {
		base = newMapping(value.at)
	}
	e, rest, ok := base.child(path)
	if !ok {
		rest = path[1:]
		if t = container(t); t != nil && t.Kind() == reflect.Map {
			rest = nil // the keys of a map, such as sweep, contain dots
		}
	}
	key := strings.Join(path[:len(path)-len(rest)], ".")
	inner := d.set(key, e.value, below(t, key), rest, value)
	if inner == nil {
		return nil
	}
	at := value.at
	at.text = key
	base = d.own(base)
	base.put(key, entry{key: at, value: inner})
	return base
}

func (d *Document) setItem(section string, list *node, t reflect.Type, path []string, value *node) *node {
	i := list.index(path[0])
	if i < 0 {
		return nil
	}
	name := list.items[i].name()
	item := d.set(section, list.items[i], t, path[1:], value)
	if item == nil {
		return nil
	}
	list = d.own(list)
	if list.items[i] = item; item.name() != name {
		list.indexNames()
	}
	return list
}
