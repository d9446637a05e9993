package settings

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// prefix starts the names of environment variables that set keys.
const prefix = "STARLING_"

// Load decodes all sources into target, a pointer to a struct that holds the defaults. It always returns a document;
// the caller adds its own findings with Problem and Warn, then checks Err.
//
// Keys come from yaml tags, and ",inline" flattens an embedded struct. The jsonschema tag may hold required, enum=,
// minimum=, maximum=, exclusiveMinimum= and exclusiveMaximum=.
func Load(target any, s Sources) *Document {
	d := &Document{target: target, deny: s.DenyWarnings, version: s.Version, lists: map[*node]reflect.Value{}}
	d.readFiles(s)
	d.readEnviron(s)
	for _, pair := range s.Set {
		path, value, ok := strings.Cut(pair, "=")
		if !ok {
			at := position{source: d.layer("--set " + pair)}
			d.report("", at, "has no value", "write --set key=value")
			continue
		}
		d.override("--set", strings.TrimSpace(path), value)
	}
	d.fill(s.Overrides, decoder{record: d.lists, warn: d.Warn})
	return d
}

// With is like Load with d's sources and further overrides, for a target of the same type. It neither parses the files
// nor decodes unchanged lists again, so the two targets share those lists. d must have no problems.
func (d *Document) With(target any, overrides []Override) *Document {
	other := &Document{target: target, root: d.merged, deny: d.deny, version: d.version}
	other.fill(overrides, decoder{reuse: d.lists})
	return other
}

// fill applies the last layer and decodes the tree into the target.
func (d *Document) fill(overrides []Override, dec decoder) {
	for _, o := range overrides {
		if o.Tree != (Tree{}) {
			d.put(o.Path, o.Tree.node)
			continue
		}
		d.override(o.Origin, o.Path, o.Value)
	}
	if d.unreadable {
		return
	}
	if d.checkVersion(); d.unreadable {
		return
	}
	v := reflect.ValueOf(d.target).Elem()
	dec.root, dec.report = v.Type(), d.report
	d.merged, d.root = d.root, withNamedEdges(d.root)
	dec.value("", d.root, v, rules{})
}

// readFiles merges the files into d.root, which is an empty map if there are none.
func (d *Document) readFiles(s Sources) {
	defer func() {
		if d.root == nil {
			d.root = newMapping(position{source: d.layer("configuration")})
		}
	}()
	for i, f := range s.Files {
		p := sourceParser{lookup: environment(s.Environ)}
		tree := p.file(f, i)
		d.problems = append(d.problems, p.problems...)
		if tree == nil {
			d.unreadable = d.unreadable || len(p.problems) > 0
			tree = newMapping(p.source.start())
		}
		if tree.kind != mapping {
			p.problems = nil
			p.syntax(tree.at, fmt.Sprintf("expected a map of settings, got %s", tree.kind), "")
			d.problems = append(d.problems, p.problems...)
			d.unreadable = true
			continue
		}
		d.root = d.merge(d.root, d.normal("", tree, reflect.TypeOf(d.target)))
	}
}

// environment returns a lookup function over environ.
func environment(environ []string) func(string) (string, bool) {
	values := map[string]string{}
	for _, pair := range environ {
		name, value, _ := strings.Cut(pair, "=")
		values[name] = value
	}
	return func(name string) (string, bool) {
		value, ok := values[name]
		return value, ok
	}
}

// readEnviron applies each non-empty STARLING_A__B=value in order.
func (d *Document) readEnviron(s Sources) {
	for _, pair := range s.Environ {
		name, value, _ := strings.Cut(pair, "=")
		key, ours := strings.CutPrefix(name, prefix)
		if !ours || value == "" || slices.Contains(s.Reserved, name) {
			continue
		}
		d.override(name, strings.ToLower(strings.ReplaceAll(key, "__", ".")), value)
	}
}

// layer returns a source that is not a file. It sorts after all files.
func (d *Document) layer(name string) *source {
	const afterFiles = 1 << 20
	return &source{name: name, order: afterFiles}
}

// override sets one value from a flag or variable. A value that starts with a bracket or brace is parsed as YAML.
func (d *Document) override(origin, path, value string) {
	from := d.layer(origin)
	at := position{source: from}
	if path == "" {
		d.report("", at, "names no setting", "name one, as in train.lr")
		return
	}
	n := &node{at: position{source: from, text: value}, text: value, plain: untyped}
	if trimmed := strings.TrimSpace(value); strings.HasPrefix(trimmed, "[") || strings.HasPrefix(trimmed, "{") {
		p := sourceParser{source: from}
		n = p.document(value)
		for _, problem := range p.problems {
			d.report(path, at, problem.What, problem.Hint)
		}
		if n == nil {
			return
		}
		n.setPosition(at)
	}
	d.put(path, n)
}

// put merges n into the tree at path.
func (d *Document) put(path string, n *node) {
	root := d.set("", d.root, reflect.TypeOf(d.target), split(path), n)
	if root == nil {
		d.report(path, n.at, "there is no such item in the list", "use its name, or its number from 0")
		return
	}
	d.root = root
}

// setPosition sets the position of n and all its descendants.
func (n *node) setPosition(at position) {
	n.at = position{source: at.source, text: n.at.text}
	for name, e := range n.field {
		e.key = at
		n.field[name] = e
		e.value.setPosition(at)
	}
	for _, item := range n.items {
		item.setPosition(at)
	}
}

// Keys returns the sorted top-level keys of files, by which a caller can tell their kind. Invalid YAML has none.
func Keys(files []File) []string {
	var keys []string
	for i, f := range files {
		if tree := new(sourceParser).file(f, i); tree != nil {
			for _, key := range tree.keys {
				first, _, _ := strings.Cut(key, ".")
				keys = append(keys, first)
			}
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}
