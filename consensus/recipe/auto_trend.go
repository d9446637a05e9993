package recipe

import "github.com/starling-ml/starling/consensus/internal/engine"

// trend restores the progress that a mix undoes while training is limited, and so tolerates no enlarged updates. It
// moves the model along its mean direction. The oscillations that limit the learning rate cancel in that mean.
//
// The methods take the advance of the last block. Nothing of this is checkpointed.
type trend struct {
	past    engine.Point // the moving average of the model; unset until training is first limited
	reached float64      // the position before the last mix
}

// trendBlocks is the number of blocks by which trend.past trails the model.
const trendBlocks = 8

// beforeMix is called with the model that a mix starts from.
func (t *trend) beforeMix(x engine.Point, advance float64, limited bool) {
	if rolledBack := x.Position < t.reached-advance; rolledBack {
		t.past = engine.Point{}
	}
	if limited && t.past.Params == nil {
		t.past = x
	}
	t.reached = x.Position
}

// afterMix returns the mixed model x, moved towards the position that the model had before. It requires past.
func (t *trend) afterMix(x engine.Point, advance float64, limited bool) engine.Point {
	span, fullSpan := x.Position-t.past.Position, float64(trendBlocks*advance)
	if undone := min(t.reached-x.Position, fullSpan/2); limited && undone > 0 && span > 0 {
		x = x.MoveBy(float32(undone/max(span, fullSpan/2)), t.past, x) // a shorter span still has the oscillations
	}
	if span > fullSpan {
		t.past = t.past.MoveBy(float32(1-fullSpan/span), t.past, x)
	}
	return x
}
