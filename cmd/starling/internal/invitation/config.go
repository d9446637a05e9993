package invitation

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-ml/starling/node/config"
)

// sections is the order of the top-level keys in a configuration.
var sections = strings.Fields(
	"version run name identity access network topology train data worker checkpoint observe")

// Config returns the text of a configuration for a joining peer. local holds that peer's own settings by key, in the
// form of Settings.
func (inv *Invitation) Config(local map[string]any) string {
	values := map[string]any{"version": config.Version, "run": inv.Run, "network.peers": List(inv.Peers)}
	maps.Copy(values, inv.Settings)
	maps.Copy(values, local)
	root := map[string]any{}
	for key, value := range values {
		at, path := root, strings.Split(key, ".")
		for _, name := range path[:len(path)-1] {
			below, ok := at[name].(map[string]any)
			if !ok {
				below = map[string]any{}
				at[name] = below
			}
			at = below
		}
		at[path[len(path)-1]] = value
	}
	var text strings.Builder
	for _, name := range sections {
		if value, ok := root[name]; ok {
			writeBlock(&text, "", name, value)
		}
	}
	return text.String()
}

// List converts strings to a value for Config.
func List(items []string) []any {
	list := make([]any, len(items))
	for i, item := range items {
		list[i] = item
	}
	return list
}

// writeBlock writes one key. Maps and long lists get a line for each entry.
func writeBlock(text *strings.Builder, indent, name string, value any) {
	const width = 80
	line := flow(value)
	if fields, ok := value.(map[string]any); ok && len(fields) > 0 {
		fmt.Fprintf(text, "%s%s:\n", indent, name)
		for _, key := range slices.Sorted(maps.Keys(fields)) {
			writeBlock(text, indent+"  ", key, fields[key])
		}
	} else if list, ok := value.([]any); ok && len(line) > width {
		fmt.Fprintf(text, "%s%s:\n", indent, name)
		for _, item := range list {
			fmt.Fprintf(text, "%s  - %s\n", indent, flow(item))
		}
	} else {
		fmt.Fprintf(text, "%s%s: %s\n", indent, name, line)
	}
}

// flow formats a value as one line of YAML. It quotes every string and doubles its dollar signs, so that no string is
// read as syntax or as a reference to an environment variable.
func flow(value any) string {
	var items []string
	switch v := value.(type) {
	case string:
		return strconv.QuoteToGraphic(strings.ReplaceAll(v, "$", "$$"))
	case []any:
		for _, item := range v {
			items = append(items, flow(item))
		}
		return "[" + strings.Join(items, ", ") + "]"
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			items = append(items, key+": "+flow(v[key]))
		}
		return "{" + strings.Join(items, ", ") + "}"
	}
	return fmt.Sprint(value)
}
