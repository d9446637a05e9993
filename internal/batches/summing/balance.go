package summing

import (
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
)

// balance compares shared steps with the time that one machine would have needed for the same steps. Those of a loop
// that divides calls may differ widely, so neither one step nor a median shows whether sharing pays.
type balance struct {
	shared, lone []protocol.Duration // of the last steps
	lost         protocol.Duration   // by all steps, of which the savings count up to minDelay
}

// add takes the times of one step. Among the last ones, a step with an evaluation counts only as one that is late.
func (b *balance) add(shared, lone protocol.Duration) {
	b.lone = push(b.lone, max(lone, 1), judgedSteps)
	b.shared = push(b.shared, min(shared, lateFactor*slices.Max(b.lone)), judgedSteps)
	if len(b.lone) > 1 { // the first step includes a warm-up
		b.lost = min(max(b.lost+shared-lone, -minDelay), maxTime)
	}
}

// slowness returns the time of the last steps, in units of one machine's.
func (b *balance) slowness() float64 { return float64(mean(b.shared)) / float64(mean(b.lone)) }

// isSlowerThan ignores a loss that nobody would notice, because longer steps may follow.
func (b *balance) isSlowerThan(slowness float64) bool {
	return b.slowness() > slowness && b.lost > minDelay
}
