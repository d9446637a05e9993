package health

import (
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
)

// fallbackSteps is the least number of steps between two copies of the model. It does not count blocks, because on a
// slow link a few of those can be much of a run.
const fallbackSteps = 4

// Fallback keeps a model from a few steps ago while the gain raises the learning rate. A rate that is too high damages
// the model over several steps, and at all peers, so neither the last model nor a neighbour's is safe.
type Fallback struct {
	older, newer model
	steps        int     // since newer
	advance      float64 // of the last block
}

type model struct {
	params   []float32
	position float64
	trained  float64 // what this peer's own blocks have added to the position since
}

// Check is CheckBlock for a block that has trained from the given model, and also fails an unstable one.
func (f *Fallback) Check(done protocol.Trained, start []float32, position float64, peak float32) *protocol.Diverged {
	switch {
	case done.Stability == protocol.AsWritten:
		*f = Fallback{}
	case f.older.params == nil:
		f.newer = model{params: slices.Clone(start), position: position}
		f.older = f.newer
	case f.steps >= fallbackSteps:
		*f = Fallback{older: f.newer, newer: model{params: slices.Clone(start), position: position}}
	}
	f.steps += done.Steps
	f.advance = done.Advance
	f.older.trained += done.Advance
	f.newer.trained += done.Advance
	fault := CheckBlock(done.Loss, done.Params, peak)
	if fault == nil && done.Stability == protocol.Unstable {
		return &protocol.Diverged{What: "the updates oscillate at the raised learning rate", At: -1}
	}
	return fault
}

// Take returns the model to continue with after a divergence of the estimate at position current, or nil if the gain
// cannot be its cause. A peer takes back only its own last steps. So the result is also nil if the neighbours have
// carried the estimate far beyond those, as during a pause or the steps of a much slower peer.
func (f *Fallback) Take(current float64) (params []float32, position float64) {
	if Lags(f.older.position+f.older.trained, current, f.advance, 0) {
		*f = Fallback{}
	}
	f.older.trained = 0
	f.newer = f.older
	f.steps = 0
	return slices.Clone(f.older.params), f.older.position
}
