package settings

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"
)

type schema struct {
	Properties map[string]schema
	Items      json.RawMessage
}

func (s schema) keys(above string) (all []string) {
	var items schema
	if json.Unmarshal(s.Items, &items) == nil {
		return items.keys(above + "[]")
	}
	for name, inner := range s.Properties {
		all = append(append(all, join(above, name)), inner.keys(join(above, name))...)
	}
	return all
}

func TestTablesNameExistingKeys(t *testing.T) {
	t.Parallel()
	var keys []string
	for _, kind := range []string{"agent", "testnet"} {
		text, err := os.ReadFile("../cmd/starling/schema/" + kind + "-v1.json")
		if err != nil {
			t.Fatal(err)
		}
		var s schema
		if err := json.Unmarshal(text, &s); err != nil {
			t.Fatal(err)
		}
		keys = append(keys, s.keys("")...)
	}
	for target := range synonyms {
		if !slices.Contains(keys, target) {
			t.Errorf("synonyms: there is no key %s", target)
		}
	}
	for section, main := range mainKeys {
		if !slices.ContainsFunc(keys, func(key string) bool { return strings.HasSuffix("."+key, "."+section+"."+main) }) {
			t.Errorf("mainKeys: there is no key %s.%s", section, main)
		}
	}
}
