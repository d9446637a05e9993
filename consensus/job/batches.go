package job

import (
	"math"

	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// Divide records how the recipe has divided the batch of the next block, and returns the division with its Noise. It
// precedes Begin.
func (j *Job) Divide(d protocol.Division) protocol.Division {
	if d.Shared() || d.Opening.Of > 0 {
		d.Noise = noiseOf(d.Fraction(), j.Similarity())
	}
	if total := j.Total(); total > 0 {
		j.advance(min(d.From, float64(total-1)))
		if j.position+d.Steps() > float64(total) { // the other peers have proposed it
			d.Span = 1
			d.Offset = 0
		}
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

// SharedStep returns the clock after the latest block if that was a shared step, and otherwise 0.
func (j *Job) SharedStep() float64 {
	if !j.Shares() {
		return 0
	}
	return math.Floor(j.sharedEnd())
}

func (j *Job) sharedEnd() float64 {
	return j.block.Position - float64(j.division.Offset) + j.division.Steps()
}

// AllowedSpan returns this peer's proposal for protocol.Division.Span after the latest block, or 0 without teams. The
// script's last step is always taken by itself, because every trainer must see its number.
func (j *Job) AllowedSpan() int {
	d := j.division
	if d.Teams <= 1 {
		return 0
	}
	ofBatches := float64(math.Abs(j.Similarity()) * d.Noise * d.Noise)
	limit, _ := j.limit()
	span := SpanAt(d.Teams, ofBatches+j.losses.alarm)
	span = min(span, int(limit+spanRounding))
	if j.course.MaxGain > 0 {
		span = min(span, int(min(j.course.MaxGain, maxBound))) // the trainer's bound is exact
	}
	if total := j.Total(); total > 0 {
		span = min(span, int(total)-1-int(j.SharedStep()))
	}
	return max(span, 1)
}

// spanRounding is the most by which a span exceeds the gain that it stands for.
const spanRounding = 0.25

// SpanAt returns the steps of the script that some teams can take at once, if the gradients of two batches have the
// given cosine. It is the factor by which averaging the teams lowers the squared norm of the gradient, as in AdaScale.
func SpanAt(teams int, similarity float64) int {
	gain := float64(teams) / (1 + float64(float64(teams-1)*similarity))
	return max(int(gain+spanRounding), 1)
}

// keepsStep reports whether exchanges in flight explain the lead of a model, so that the peer must not skip a batch.
func (j *Job) keepsStep(position float64) bool {
	return j.config.Fragmented && j.Shares() && !health.Lags(j.position, position, 1, 0)
}

// maxSharedMakeUp is maxMakeUp for a shared step, for which no gain is measured.
const maxSharedMakeUp = 0.25

// planShared is plan for a shared step. An exchange of fragments with a late peer sets the model back, and the peers
// make up for that.
func (j *Job) planShared() {
	j.allowed = 0
	j.hurry = 0
	j.worth = j.division.Steps()
	if j.config.Fragmented && len(j.neighbours) > 0 {
		j.worth += min(max(j.position-j.model-slack, 0)/makeUpBlocks, maxSharedMakeUp)
	}
	j.counted = j.worth
	j.block = protocol.Clock{Position: j.position + float64(j.division.Offset), Advance: j.division.Steps(), Gain: j.worth}
}

// recordPortion is the part of recordBlock for a shared step. It compares the peers' gradients instead of their
// updates, which momentum makes far more alike.
func (j *Job) recordPortion(change []float32) {
	previous := j.direction
	j.direction = nil
	if length := j.course.Rate * j.division.Noise * j.worth; length > 0 {
		j.direction = vec.AddScaled(make([]float32, len(change)), float32(1/length), change)
	}
	measurable := j.division.Count < j.division.Of && len(previous) == len(j.direction)
	if !measurable { // a whole batch may be the same at all peers
		j.sketch.reset()
		return
	}
	j.compareUpdates(vec.AddScaled(j.direction, -float32(j.course.Momentum), previous), 1, 1)
}

// pairingOf is called at the end of a block. Peers begin a shared step together, when the reports of the previous one
// are arriving. A portion that a peer has trained in less than a quarter of this one's time is rare.
func (j *Job) pairingOf(n *neighbour) pairing {
	switch {
	case !j.Shares():
		return unknownStep
	case n.stepped.Sub(j.began) <= j.now.Sub(j.began)/4:
		return previousStep
	}
	return latestStep
}
