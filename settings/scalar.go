package settings

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode"
)

// scalar decodes a string, boolean or number.
func (d *decoder) scalar(path string, n *node, v reflect.Value, r rules) {
	if !d.expect(path, n, scalar) {
		return
	}
	switch v.Kind() {
	case reflect.String:
		d.word(path, n, v, r)
	case reflect.Bool:
		d.boolean(path, n, v)
	default:
		d.number(path, n, v, r)
	}
}

// word decodes a string. One that looks like a number keeps its spelling.
func (d *decoder) word(path string, n *node, v reflect.Value, r rules) {
	choices := r.enum
	if c, ok := v.Interface().(Choices); ok {
		choices = c.Choices()
	}
	word := canonical(n.text, choices)
	if r.lower {
		word = strings.ToLower(word)
	}
	if what, hint := oneOf(word, choices); what != "" {
		d.report(path, n.at, what, hint)
		return
	}
	if n.plain == boolean && !r.item { // dir: false is meant to disable something
		d.report(path, n.at, "expected text, got "+word, fmt.Sprintf(`write "" for no value, or %q for that text`, word))
		return
	}
	v.SetString(word)
	if p, ok := v.Addr().Interface().(*Path); ok {
		if strings.ContainsFunc(word, unicode.IsControl) {
			d.report(path, n.at, fmt.Sprintf("the path %q has a control character: %s", word, backslashCause), backslashHint)
		}
		*p = p.resolve(n.at)
	}
}

// fold removes what varies between spellings of one name: letter case and separators.
func fold(name string) string {
	return strings.Map(func(r rune) rune {
		if r == '_' || r == '-' || unicode.IsSpace(r) {
			return -1
		}
		return unicode.ToLower(r)
	}, name)
}

// canonical returns the choice that word spells, or else word.
func canonical(word string, choices []string) string {
	if len(choices) == 0 || slices.Contains(choices, word) {
		return word
	}
	folded := fold(word)
	if i := slices.IndexFunc(choices, func(c string) bool { return fold(c) == folded }); i >= 0 {
		return choices[i]
	}
	return word
}

// oneOf describes a word that is not among choices. With no choices, any word is valid.
func oneOf(word string, choices []string) (what, hint string) {
	if len(choices) == 0 || slices.Contains(choices, word) {
		return "", ""
	}
	hint = Suggest(word, choices)
	if hint != "" && len(choices) > maxListed {
		return fmt.Sprintf("%q is not one of the known values", word), hint
	}
	return fmt.Sprintf("%q is not one of %s", word, strings.Join(choices, ", ")), hint
}

// maxListed is the number of choices above which a suggestion replaces the full list.
const maxListed = 10

// truths has the spellings of booleans, in lower case.
var truths = map[string]bool{
	"true": true, "yes": true, "y": true, "on": true, "1": true,
	"false": false, "no": false, "n": false, "off": false, "0": false,
}

func (d *decoder) boolean(path string, n *node, v reflect.Value) {
	truth, ok := truths[strings.ToLower(strings.TrimSpace(n.text))]
	if !ok {
		d.report(path, n.at, "expected true or false, got "+quoted(n), "")
		return
	}
	v.SetBool(truth)
}

func (d *decoder) number(path string, n *node, v reflect.Value, r rules) {
	parsed := reflect.New(v.Type()).Elem()
	if err := setNumber(parsed, n); err != nil {
		what, hint, _ := strings.Cut(err.Error(), "; ")
		d.report(path, n.at, what, hint)
		return
	}
	x := parsed.Convert(reflect.TypeFor[float64]()).Float()
	for _, l := range r.limits {
		if broken := l.violation(x); broken != "" {
			d.report(path, n.at, n.text+" "+broken, "")
			return
		}
	}
	v.Set(parsed)
}
