package doctest

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/starling-ml/starling/consensus"
)

var update = flag.Bool("update", false, "rewrite the generated sections of the manual")

// TestGenerated checks the sections of the manual that derive from the code. It is not parallel, because with
// -update it writes pages that other tests read.
func TestGenerated(t *testing.T) {
	for name, sections := range map[string]map[string]string{
		"docs/lab/ALGORITHMS.md":          {"recipes": recipeReference()},
		"docs/reference/CONFIGURATION.md": keyReference(readSchema(t, "agent"), readSchema(t, "testnet")),
		"docs/reference/WARNINGS.md":      {"warnings": warningReference()},
	} {
		got := read(t, name)
		want := got
		for section, body := range sections {
			begin, end := "<!-- generated: "+section+" -->\n", "<!-- end -->\n"
			before, rest, _ := strings.Cut(want, begin)
			_, after, ok := strings.Cut(rest, end)
			if !ok {
				t.Fatalf("%s lacks %q followed by %q", name, begin, end)
			}
			want = before + begin + body + "\n" + end + after
		}
		if *update {
			if err := os.WriteFile(filepath.Join(root(), name), []byte(want), 0o644); err != nil {
				t.Fatal(err)
			}
		} else if diff := cmp.Diff(got, want); diff != "" {
			t.Errorf("%s is stale: run go test ./internal/test/doctest -run TestGenerated -update\n%s", name, diff)
		}
	}
}

// recipeReference returns a section for each recipe, with a link to its plot if there is one.
func recipeReference() string {
	var b strings.Builder
	for _, r := range consensus.Recipes() {
		fmt.Fprintf(&b, "\n### `%s`\n\n- **Summary:** %s", r.Name, r.Title)
		if plot := "plots/" + r.Name + ".svg"; exists("docs/" + plot) {
			fmt.Fprintf(&b, " ([plot](../%s))", plot)
		}
		fmt.Fprintf(&b, "\n- **Waits:** %s\n- **Mixes:** %s\n- **Equation:** `%s`\n", r.Wait, r.Mix, r.Equation)
		fmt.Fprintf(&b, "- **Source:** %s\n", r.Source)
	}
	return b.String()
}
