package job

import "github.com/starling-ml/starling/consensus/protocol"

// Shares reports whether the latest block was a step that the peers have taken together.
func (j *Job) Shares() bool { return j.shared > 0 }

// SharedStep returns the clock after the latest block if that was a shared step, and otherwise 0.
func (j *Job) SharedStep() float64 { return j.shared }

// planShared is plan after a shared step. The next one is the script's own too.
func (j *Job) planShared() {
	j.allowed = 0
	j.hurry = 0
	j.worth = 1
	j.counted = 1
	j.block = protocol.Clock{Position: j.position, Advance: 1, Gain: 1}
}

// countShared is countBlock for a shared step. The trainer has that position itself, so it needs no belief.
func (j *Job) countShared() {
	j.moveModel(j.shared)
	if lags := j.position < min(j.furthest, j.bySpeed()); !lags { // a slow peer must still believe those ahead
		j.base = j.position
		j.origin = j.now
	}
	j.averaged = j.averaged || len(j.neighbours) > 0
}

// Divide returns its argument with a Noise of 1.
//
// Deprecated: The peers divide a batch while its block runs, and protocol.Trained.Step reports that.
func (*Job) Divide(d protocol.Division) protocol.Division {
	d.Noise = 1
	return d
}

// AllowedSpan returns 0.
//
// Deprecated: A shared step covers one step of the script.
func (*Job) AllowedSpan() int { return 0 }

// SpanAt returns the steps of the script that some teams can take at once, if the gradients of two batches have the
// given cosine.
//
// Deprecated: Peers form no teams.
func SpanAt(teams int, similarity float64) int {
	const rounding = 0.25
	gain := float64(teams) / (1 + float64(float64(teams-1)*similarity))
	return max(int(gain+rounding), 1)
}
