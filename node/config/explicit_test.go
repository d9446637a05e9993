package config

import (
	"strings"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/vec"
)

// composed returns the options of a train section, with the recipe's defaults.
func composed(t *testing.T, train string) consensus.Options {
	t.Helper()
	c, err := load("version: 1\nrun: lab\ntrain: " + train)
	if err != nil {
		t.Fatal(err)
	}
	composition, err := consensus.Compose(c.Train.Options(), nil)
	if err != nil {
		t.Fatal(err)
	}
	return composition.Options
}

// The released manual says that these recipes replace dense, so existing configurations rely on it.
func TestRecipesReplaceAnExplicitDenseCodec(t *testing.T) {
	t.Parallel()
	for train, want := range map[string]vec.CodecKind{
		"{recipe: auto, codec: dense}":  vec.Auto,
		"{recipe: choco, codec: dense}": vec.TopK,
	} {
		if got := composed(t, train).Codec.Kind; got != want {
			t.Errorf("%s: the codec is %q, want %q", train, got, want)
		}
	}
}

func TestAnExplicitNormaliseIsKept(t *testing.T) {
	t.Parallel()
	for train, want := range map[string]bool{
		"{recipe: budget}":                              true,
		"{recipe: budget, normalise: true}":             true,
		"{recipe: budget, normalise: false}":            false,
		"{recipe: local, budget: 1s}":                   true,
		"{recipe: local, budget: 1s, normalise: false}": false,
	} {
		if got := composed(t, train).Normalise; got != want {
			t.Errorf("%s: normalise is %t", train, got)
		}
	}
}

// Testnets write the configurations of their agents, and invitations carry single keys.
func TestAnExplicitFalseIsPassedOn(t *testing.T) {
	t.Parallel()
	for train, want := range map[string]bool{"{recipe: budget}": false, "{recipe: budget, normalise: false}": true} {
		c, err := load("version: 1\nrun: lab\ntrain: " + train)
		if err != nil {
			t.Fatal(err)
		}
		var text strings.Builder
		if err := settings.Write(&text, c, Default()); err != nil {
			t.Fatal(err)
		}
		_, carried := settings.Get(c, Default(), "train.normalise")
		if carried != want || strings.Contains(text.String(), "normalise: false") != want {
			t.Errorf("%s: Get reports %t, and Write gives\n%s", train, carried, &text)
		}
	}
}
