package lifecycle

import (
	"testing"

	"github.com/starling-ml/starling/consensus"
)

// roundAllocations returns the allocations of one round of recipe swift, which never waits.
func roundAllocations(step func(consensus.Time, consensus.Event) []consensus.Effect) float64 {
	var block consensus.Train
	do := func(ev consensus.Event) {
		for _, effect := range step(0, ev) {
			if e, ok := effect.(consensus.Train); ok {
				block = e
			}
		}
	}
	do(consensus.Wake{})
	seq := uint64(0)
	return testing.AllocsPerRun(100, func() {
		seq++
		do(consensus.Received{From: "a", Message: consensus.Estimate{Seq: seq, Degree: 2, Params: block.Params}})
		do(consensus.Trained{Block: block.Block, Steps: block.Steps, Params: block.Params})
	})
}

// Large simulations spend much of their time in the garbage collector.
func TestARoundAllocatesNoMoreThanItsRecipe(t *testing.T) {
	c := testConfig(t, "swift")
	recipe, err := consensus.New(c.Config)
	if err != nil {
		t.Fatal(err)
	}
	m, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := roundAllocations(m.Step), roundAllocations(recipe.Step); got > want || m.Round() < 100 {
		t.Errorf("%v allocations in each of %d rounds, and %v without the lifecycle", got, m.Round(), want)
	}
}
