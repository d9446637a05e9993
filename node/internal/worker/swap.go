package worker

import (
	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/vec"
)

// swapWatch detects a script that holds other values in its parameters during a step, such as an average for an
// evaluation or binarised weights. Its parameters must not be read during steps. The evidence is a sample that was far
// from its values before the block, compared with how far the block has moved it in the end.
type swapWatch struct {
	sample   []vec.Range
	before   []float32 // nil outside a block, and if the trainer is not readable
	furthest float64
	found    bool
}

const (
	swapRanges, swapValues = 32, 16
	// swapRatio allows for optimizers that change a parameter in several passes.
	swapRatio = 3
)

func newSwapWatch(params int) (w swapWatch) {
	stride := params/swapRanges + 1
	for lo := 0; lo < params; lo += stride {
		w.sample = append(w.sample, vec.Range{Lo: lo, Hi: min(lo+swapValues, params)})
	}
	return w
}

func (w *swapWatch) beginBlock(t *remote.Trainer) {
	if w.before, w.furthest = nil, 0; t.Readable() && !w.found {
		w.before, _ = t.Gather(nil, w.sample) // the trainer's next step reports an error
	}
}

// watching reports whether the block in flight began with a sample.
func (w *swapWatch) watching() bool { return w.before != nil }

// observe records the sample during a block.
func (w *swapWatch) observe(t *remote.Trainer) { w.furthest = max(w.furthest, w.distance(t)) }

// endBlock reports whether this block has shown the first swap.
func (w *swapWatch) endBlock(t *remote.Trainer) (first bool) {
	first = w.furthest != 0 && !(w.furthest <= swapRatio*w.distance(t))
	w.before, w.furthest, w.found = nil, 0, w.found || first
	return first
}

func (w *swapWatch) distance(t *remote.Trainer) float64 {
	if w.before == nil {
		return 0
	}
	now, err := t.Gather(nil, w.sample)
	if err != nil {
		return 0
	}
	return vec.Distance(w.before, now)
}
