package settings

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// Document holds the origins of a loaded configuration's values, and its problems.
type Document struct {
	target     any
	root       *node
	merged     *node // root as the sources give it, to which With adds overrides
	problems   Problems
	warnings   Problems
	deny       bool
	unreadable bool // invalid YAML or another version; further problems would mislead
	version    int
	troubled   map[string]bool         // true for the paths of problems, false for their ancestors
	lists      map[*node]reflect.Value // the decoded lists, which With reuses
}

// Problem reports an error at path. It is dropped if that path, an ancestor or a descendant already has one, which is
// probably its cause.
func (d *Document) Problem(path, what, hint string) {
	if !d.unreadable && !d.hasRelatedProblem(path) {
		d.report(path, d.locate(path), what, hint)
	}
}

// Check reports a non-nil err as a problem at path. Text after "; " becomes the hint.
func (d *Document) Check(path string, err error) {
	if err != nil {
		what, hint, _ := strings.Cut(err.Error(), "; ")
		d.Problem(path, what, hint)
	}
}

// maxDetailed is the number of problems after which OneOf no longer lists the choices, of which there may be many.
const maxDetailed = 100

// OneOf reports a word that is not among the choices.
func (d *Document) OneOf(path, word string, choices []string) {
	if d.hasRelatedProblem(path) {
		return
	}
	if len(d.problems) >= maxDetailed && len(choices) > maxListed && !slices.Contains(choices, word) {
		d.Problem(path, fmt.Sprintf("%q is not one of the known values", word), "")
		return
	}
	if what, hint := oneOf(word, choices); what != "" {
		d.Problem(path, what, hint)
	}
}

// Warn reports a valid but inadvisable setting. The id, such as W012, is stable.
func (d *Document) Warn(path, id, what, hint string) {
	if d.unreadable {
		return
	}
	p := Problem{Path: path, ID: id, What: what, Hint: hint, at: d.locate(path)}
	d.warnings = append(d.warnings, p)
}

// Err returns all problems as Problems, or nil if there are none.
func (d *Document) Err() error {
	all := d.problems
	if d.deny {
		all = append(all[:len(all):len(all)], d.warnings...)
	}
	if len(all) == 0 {
		return nil
	}
	return all.sorted()
}

// Warnings returns the warnings in source order.
func (d *Document) Warnings() Problems { return d.warnings.sorted() }

// Has reports whether any source sets the value at path.
func (d *Document) Has(path string) bool {
	_, ok := d.root.find(path)
	return ok
}

// Origin returns the source of the value at path: "agent.yaml:31", "--set", the name of a variable or flag, or
// "default".
func (d *Document) Origin(path string) string {
	e, ok := d.root.find(path)
	if !ok {
		return "default"
	}
	return e.value.at.String()
}

// Line returns the line of the value in its file, 0 if it is not from a file.
func (d *Document) Line(path string) int {
	e, ok := d.root.find(path)
	if !ok {
		return 0
	}
	return e.value.at.line
}

// Overlay decodes the section at path over the values already in target, as a group overrides the defaults. It ignores
// errors, which Load has reported.
func (d *Document) Overlay(path string, target any) {
	e, ok := d.root.find(path)
	if !ok {
		return
	}
	v := reflect.ValueOf(target).Elem()
	silent := decoder{report: func(string, position, string, string) {}}
	silent.value(path, e.value, v, rules{})
}

// locate returns the position of the value at path, or of its nearest ancestor's key.
func (d *Document) locate(path string) position {
	e, ok := d.root.find(path)
	if ok && e.value.kind == scalar {
		return e.value.at
	}
	if ok && e.value.kind == sequence {
		e.key.text = e.value.at.text
	}
	return e.key
}

func (d *Document) report(path string, at position, what, hint string) {
	if path == "version" && d.hasRelatedProblem(path) {
		return // checkVersion has reported it
	}
	d.problems = append(d.problems, Problem{Path: path, What: what, Hint: explain(at.text, hint), at: at})
	if path == "" {
		return
	}
	if d.troubled == nil {
		d.troubled = map[string]bool{}
	}
	d.troubled[path] = true
	for path != "" {
		path = parent(path)
		if _, ok := d.troubled[path]; !ok {
			d.troubled[path] = false
		}
	}
}

func (d *Document) hasRelatedProblem(path string) bool {
	_, related := d.troubled[path]
	for ; path != "" && !related; path = parent(path) {
		related = d.troubled[path]
	}
	return related
}

func parent(path string) string { return path[:max(0, strings.LastIndex(path, "."))] }

// within reports whether path equals above or is a descendant of it.
func within(path, above string) bool {
	return path == above || above == "" || strings.HasPrefix(path, above+".")
}

// checkVersion rejects files of another format version.
func (d *Document) checkVersion() {
	version := d.version
	if version == 0 {
		return
	}
	e, ok := d.root.find("version")
	if !ok {
		d.report("version", d.root.at, "missing", fmt.Sprintf("begin the file with version: %d", version))
		return
	}
	var given int
	if err := setNumber(reflect.ValueOf(&given).Elem(), e.value); err != nil || given == version {
		return // the decoder reports a non-numeric version
	}
	what := fmt.Sprintf("this file is version %d; this binary reads version %d", given, version)
	hint := "upgrade starling"
	if given < version {
		hint = fmt.Sprintf("set version: %d", version)
	}
	d.problems = Problems{{What: what, Hint: hint, at: e.value.at}}
	d.unreadable = true
}

// Hash returns a fingerprint of the effective configuration.
func (d *Document) Hash() string {
	var text strings.Builder
	for _, v := range d.Values() {
		fmt.Fprintf(&text, "%q=%q\n", v.Path, v.Value)
	}
	sum := sha256.Sum256([]byte(text.String()))
	return hex.EncodeToString(sum[:8])
}
