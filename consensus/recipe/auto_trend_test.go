package recipe

import (
	"math"
	"testing"

	"github.com/starling-ml/starling/consensus/internal/engine"
)

// zigzag returns a model whose first parameter follows the position, while its second oscillates.
func zigzag(position int) engine.Point {
	return engine.Point{Params: []float32{float32(position), float32(position % 2)}, Position: float64(position)}
}

// mixBack returns the model after some blocks and a mix that undoes one.
func mixBack(tr *trend, blocks int, limited bool) engine.Point {
	for position := range blocks {
		tr.beforeMix(zigzag(position), 1, true)
		tr.afterMix(zigzag(position), 1, true)
	}
	tr.beforeMix(zigzag(blocks), 1, limited)
	return tr.afterMix(zigzag(blocks-1), 1, limited)
}

func TestTheTrendRestoresProgressButNoOscillation(t *testing.T) {
	for _, c := range []struct {
		name    string
		blocks  int
		limited bool
		want    float64
	}{
		{"a long trend", 40, true, 40},
		{"a short trend", 3, true, 2.5},
		{"no trend", 1, true, 0},
		{"no longer limited", 40, false, 39},
	} {
		x := mixBack(&trend{}, c.blocks, c.limited)
		if math.Abs(x.Position-c.want) > 1e-4 || math.Abs(float64(x.Params[0])-c.want) > 1e-4 {
			t.Errorf("%s: got %v, want position %v", c.name, x, c.want)
		}
		if added := x.Params[1] - zigzag(c.blocks - 1).Params[1]; math.Abs(float64(added)) > 0.1 {
			t.Errorf("%s: the oscillation has grown by %v", c.name, added)
		}
	}
}

func TestTheTrendBeginsAnewAfterARollback(t *testing.T) {
	var tr trend
	mixBack(&tr, 40, true)
	tr.beforeMix(zigzag(36), 1, true)
	if x := tr.afterMix(zigzag(35), 1, true); x.Position != 35 {
		t.Errorf("the discarded models have moved this one to %v", x)
	}
}
