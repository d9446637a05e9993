package config

import (
	"testing"

	"github.com/starling-ml/starling/consensus"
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

func TestAnExplicitDenseCodecIsKept(t *testing.T) {
	t.Parallel()
	for train, want := range map[string]vec.CodecKind{
		"{recipe: auto}":                vec.Auto,
		"{recipe: auto, codec: dense}":  vec.Dense,
		"{recipe: choco}":               vec.TopK,
		"{recipe: choco, codec: dense}": vec.Dense,
	} {
		if got := composed(t, train).Codec.Kind; got != want {
			t.Errorf("%s: the codec is %q, want %q", train, got, want)
		}
	}
}
