package job

import (
	"math"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// Divide records how the recipe has divided the batch of the next block, and returns the division with its Noise. It
// precedes Begin.
func (j *Job) Divide(d protocol.Division) protocol.Division {
	if d.Shared() || d.Opening.Of > 0 {
		d.Noise = noiseOf(d.Fraction(), j.Similarity())
	}
	j.division = d
	return d
}

// noiseOf returns the norm of the gradient of a fraction of a batch, over that of the whole batch. The similarity of
// two such gradients is the share of the squared norm that averaging does not remove.
func noiseOf(fraction, similarity float64) float64 {
	common := min(max(similarity, 0), 1)
	return 1 / math.Sqrt(fraction+float64(common*(1-fraction)))
}

// Shares reports whether the latest block is a step that the peers take together. Such a step counts only after its
// average, so the driver calls Place then, and not during the wait.
func (j *Job) Shares() bool { return j.division.Shared() }

// planShared is plan for a shared step, which is one step of the script.
func (j *Job) planShared() {
	j.allowed = 0
	j.hurry = 0
	j.worth = 1
	j.counted = 1
	j.block = protocol.Clock{Position: j.position, Advance: 1, Gain: 1}
}

// recordPortion is the part of recordBlock for a shared step. It compares the peers' gradients instead of their
// updates, which momentum makes far more alike.
func (j *Job) recordPortion(change []float32) {
	previous := j.direction
	j.direction = nil
	if length := j.course.Rate * j.division.Noise; length > 0 {
		j.direction = vec.AddScaled(make([]float32, len(change)), float32(1/length), change)
	}
	measurable := j.division.Count < j.division.Of && len(previous) == len(j.direction)
	if !measurable { // a whole batch may be the same at all peers
		j.sketch.reset()
		return
	}
	j.compareUpdates(vec.AddScaled(j.direction, -float32(j.course.Momentum), previous), 1, 1)
}
