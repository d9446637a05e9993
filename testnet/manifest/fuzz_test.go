package manifest_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet/manifest"
)

// FuzzPlans checks that a manifest with one override is either rejected with a reason or can be planned.
func FuzzPlans(f *testing.F) {
	for _, set := range []string{
		"topology={graph: torus}", "schedule=[{at: 1s, do: kill, peers: \"random: 2 of slow\", restart_after: 1s}]",
		"sweep={train.recipe: [pulse, {name: b, recipe: quorum, quorum: 2}]}", "peers.groups=[{name: a, select: 50%}]",
		"tune={train.lr: [0.1, 0.2]}", "expect=[{metric: loss, recipe: quorum, at_most: 1}]", "train.stop.steps=5",
	} {
		f.Add([]byte(small), set)
	}
	names, err := filepath.Glob("../regressions/*.yaml")
	if err != nil {
		f.Fatal(err)
	}
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(text, "name=a")
	}
	f.Fuzz(func(t *testing.T, text []byte, set string) {
		l, err := manifest.Load(settings.Sources{
			Files: []settings.File{{Name: "fuzz.yaml", Text: text}}, Set: []string{set, "peers.count=8", "seeds=2"},
		})
		if err != nil {
			if err.Error() == "" {
				t.Fatal("empty error message")
			}
			return
		}
		plans, err := l.Plans()
		if err != nil || len(plans) < 2 {
			t.Fatalf("a manifest without mistakes has %d plans, error %v", len(plans), err)
		}
	})
}
