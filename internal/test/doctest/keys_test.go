package doctest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/invopop/jsonschema"
)

// key is a row of the configuration reference.
type key struct{ path, values, meaning string }

func readSchema(t *testing.T, kind string) *jsonschema.Schema {
	t.Helper()
	return parseSchema(t, read(t, "cmd/starling/schema/"+kind+"-v1.json"))
}

func parseSchema(t *testing.T, text string) *jsonschema.Schema {
	t.Helper()
	var s jsonschema.Schema
	if err := json.Unmarshal([]byte(text), &s); err != nil {
		t.Fatal(err)
	}
	return &s
}

// keyReference returns the tables of docs/reference/CONFIGURATION.md by section name.
func keyReference(agent, manifest *jsonschema.Schema) map[string]string {
	var seen sections
	agentKeys, manifestKeys := seen.flatten("", agent), seen.flatten("", manifest)
	var shared []key
	for _, k := range agentKeys {
		if slices.Contains(manifestKeys, k) {
			shared = append(shared, k)
		}
	}
	isShared := func(k key) bool { return slices.Contains(shared, k) }
	return map[string]string{
		"agent":    keyTable(slices.DeleteFunc(agentKeys, isShared)),
		"shared":   keyTable(shared),
		"manifest": keyTable(slices.DeleteFunc(manifestKeys, isShared)),
	}
}

// sections records the sections listed so far, so that one with the same keys can refer to the first.
type sections []section

type section struct {
	path string
	keys []key // direct children, with relative paths
}

// flatten lists the keys below s, depth first.
func (seen *sections) flatten(prefix string, s *jsonschema.Schema) (list []key) {
	for _, k := range children(s) {
		child := s.Properties.Value(k.path)
		k.path = prefix + k.path
		path := k.path
		if child.Items != nil {
			child, path = child.Items, path+"[]"
		}
		if first := seen.first(path, children(child)); first != path {
			k.meaning += " It has the keys of `" + first + "`."
			list = append(list, k)
			continue
		}
		list = append(append(list, k), seen.flatten(path+".", child)...)
	}
	return list
}

// first returns the path of the first section with these keys.
func (seen *sections) first(path string, keys []key) string {
	for _, s := range *seen {
		if len(keys) > 0 && slices.Equal(s.keys, keys) {
			return s.path
		}
	}
	*seen = append(*seen, section{path, keys})
	return path
}

func children(s *jsonschema.Schema) (list []key) {
	if s.Properties == nil {
		return nil
	}
	for p := s.Properties.Oldest(); p != nil; p = p.Next() {
		// Descriptions are Go comments, which begin with the key's name.
		meaning := regexp.MustCompile(`^`+p.Key+` (is |are )?`).ReplaceAllString(p.Value.Description, "")
		k := key{p.Key, values(p.Value), meaning}
		if slices.Contains(s.Required, p.Key) {
			k.values += ", required"
		}
		list = append(list, k)
	}
	return list
}

// values describes what a schema accepts.
func values(s *jsonschema.Schema) string {
	var words []string
	switch {
	case s.Title != "": // a short form
		return "its `" + s.Title + "`"
	case s.Items != nil:
		return "list of " + values(s.Items)
	case len(s.Examples) > 0 && regexp.MustCompile(s.Pattern).MatchString("1s") && s.Examples[0] == "10x":
		return "like `40ms` or `10x`"
	case len(s.Examples) > 0:
		return fmt.Sprintf("like `%v`", s.Examples[0])
	case len(s.AnyOf) > 0:
		for _, choice := range s.AnyOf {
			if choice.Const == nil { // omit the 0 that needs no unit
				words = append(words, values(choice))
			}
		}
		return strings.Join(words, " or ")
	case len(s.Enum) > 0:
		for _, choice := range s.Enum {
			words = append(words, fmt.Sprintf("`%v`", choice))
		}
		return strings.Join(words, ", ")
	}
	for i, bound := range []json.Number{s.Minimum, s.ExclusiveMinimum, s.Maximum, s.ExclusiveMaximum} {
		if bound != "" {
			words = append(words, []string{" ≥ ", " > ", " ≤ ", " < "}[i]+bound.String())
		}
	}
	return cmp.Or(s.Type, "any") + strings.Join(words, ",")
}

func keyTable(keys []key) string {
	var b strings.Builder
	b.WriteString("\n| key | value | meaning |\n|---|---|---|\n")
	escape := strings.NewReplacer("|", `\|`, "<", `\<`, "*", `\*`)
	for _, k := range keys {
		fmt.Fprintf(&b, "| `%s` | %s | %s |\n", k.path, k.values, escape.Replace(k.meaning))
	}
	return b.String()
}

func TestKeysAreListedOnce(t *testing.T) {
	t.Parallel()
	const object = `{"type": "object", "properties": {"n": {"type": "integer", "minimum": 1, "description": "n is a|b."}}}`
	got := keyReference(
		parseSchema(t, `{"properties": {"run": {"enum": ["x"]}, "both": `+object+`}, "required": ["run"]}`),
		parseSchema(t, `{"properties": {"both": `+object+`, "again": {"items": `+object+`}}}`))
	for name, rows := range map[string]string{
		"agent":    "| `run` | `x`, required |  |\n",
		"shared":   "| `both` | object |  |\n| `both.n` | integer ≥ 1 | a\\|b. |\n",
		"manifest": "| `again` | list of object |  It has the keys of `both`. |\n",
	} {
		if want := keyTable(nil) + rows; got[name] != want {
			t.Errorf("%s: got %s\nwant %s", name, got[name], want)
		}
	}
}
