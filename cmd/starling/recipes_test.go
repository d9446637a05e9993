package main

import (
	"cmp"
	"strings"
	"testing"

	diff "github.com/google/go-cmp/cmp"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/settings"
)

// printedDefaults reads the defaults that `starling recipes NAME` prints as a configuration. A default in prose, such
// as "none", leaves its option unset.
func printedDefaults(r consensus.RecipeInfo) consensus.Options {
	var config struct {
		Train settings.Train `yaml:"train"`
	}
	config.Train.Recipe = settings.Recipe(r.Name)
	for _, o := range recipeOptions(r) {
		value := strings.FieldsFunc(o.Default, func(c rune) bool { return c == ',' || c == ';' })[0]
		if value == "none" {
			continue
		}
		if pieces, ok := strings.CutPrefix(value, "max_pieces "); ok {
			o.Key, value = o.Key+".max_pieces", pieces
		}
		next := config
		if settings.Load(&next, settings.Sources{Set: []string{o.Key + "=" + value}}).Err() == nil {
			config = next
		}
		if value == "gap_max" {
			config.Train.Gap.Skip = config.Train.Gap.Max
		}
	}
	return config.Train.Options()
}

func TestPrintedDefaultsAreThoseThatRun(t *testing.T) {
	t.Parallel()
	for _, r := range consensus.Recipes() {
		runs := func(o consensus.Options) consensus.Options { // zero if the recipe refuses o
			o.Recipe = r.Name
			composed, _ := consensus.Compose(o, nil)
			return composed.Options
		}
		printed, want := printedDefaults(r), runs(consensus.Options{})

		// Some defaults apply only together with another setting.
		shards := runs(consensus.Options{Share: consensus.ByShards})
		want.Shards, want.Lease = shards.Shards, shards.Lease
		want.Attackers = runs(consensus.Options{Robust: consensus.Clip}).Attackers
		want.Weights = cmp.Or(want.Weights, runs(consensus.Options{Mix: consensus.Latest}).Weights)
		// auto and choco inherit settings that they do not list.
		printed.Pulse, printed.Mix = cmp.Or(printed.Pulse, want.Pulse), cmp.Or(printed.Mix, want.Mix)
		if r.Name == "choco" { // printed as a formula
			printed.Gamma = 1.5 * want.Codec.Keep
		}
		printed.Gamma, want.Gamma = cmp.Or(printed.Gamma, 1), cmp.Or(want.Gamma, 1)
		printed.Codec, want.Codec = printed.Codec.WithDefaults(), want.Codec.WithDefaults()
		printed.NoNormalise = false // only records that the key was set; Normalise has the value

		if d := diff.Diff(printed, want); d != "" {
			t.Errorf("starling recipes %s (-printed +runs):\n%s", r.Name, d)
		}
	}
}
