package job

import (
	"cmp"
	"math"

	"github.com/starling-ml/starling/consensus/protocol"
)

// A Cause is a reason for which the gain is well below the combined speed of the peers.
type Cause int

// Values of Cause.
const (
	ByTrainer    Cause = iota // protocol.Course.MaxGain
	ByCurvature               // the learning rate is near the highest stable one
	ByDivergence              // training has diverged, or the loss has jumped
	ByCoverage                // the run would end before every sample is trained
	ByOwnData                 // likewise, and some neighbours have other samples
	ByStart                   // of the run
	BySimilarity              // of the peers' updates
	ByInterval                // between exchanges
	causes
)

// Holds counts this peer's steps since its start, and those among them whose gain each Cause has held back.
type Holds struct {
	Steps int
	By    [causes]int
}

// limits holds the bounds on the gain that a neighbour's measurements cannot raise.
type limits struct {
	curvature curvature
	safeRate  float64 // the highest raised learning rate after a divergence; 0: there was none
	raised    float64 // the last gain above raisedGain
	suspect   int     // further blocks in which a divergence is put down to that gain
	holds     Holds
}

const (
	// A gain above raisedGain can explain a divergence within suspectBlocks.
	raisedGain, suspectBlocks = 1.25, 8
	// heldShare is the share of the combined speed below which a gain counts as held back.
	heldShare = 0.7
	// tightLimit is about the factor by which a recipe enlarges updates to make up for stale estimates.
	tightLimit = 1.5
	// startSteps is the number of steps of the script in which the bound of startingGain rises by 1.
	startSteps = 32
	// highMomentum is the fitted momentum from which an optimizer counts as having one.
	highMomentum = 0.3
)

// limit returns the lowest bound on the gain, which is at least 1, and its cause.
func (j *Job) limit() (float64, Cause) {
	bounds := [...]float64{
		ByTrainer: j.course.MaxGain, ByCurvature: j.curvature.gainOf(j.peers(), j.usualInterval()),
		ByDivergence: j.safeGain(), ByCoverage: j.coveringGain(), ByStart: j.startingGain(),
	}
	lowest, cause := math.Inf(1), ByTrainer
	for by, bound := range bounds {
		if bound > 0 && max(bound, 1) < lowest {
			lowest, cause = max(bound, 1), Cause(by)
		}
	}
	return lowest, cause
}

// startingGain returns the bound early in a run. The sharpness is not measured yet, and a few steps at too high a
// rate can leave a network whose units are dead, and which looks stable.
func (j *Job) startingGain() float64 { return MaxGainAt(j.position / j.stride()) }

// MaxGainAt returns the bound on the gain after the given steps of the script.
func MaxGainAt(steps float64) float64 { return 1 + float64(steps/startSteps) }

// Limited reports whether training tolerates hardly more than the script's own learning rate.
func (j *Job) Limited() bool {
	return j.course.Follows && j.stableGain() < tightLimit
}

// Resonates reports whether the peers oscillate together under momentum, at a rate near the highest stable one.
// Momentum leaves such an oscillation so little damping that a delay of a fraction of a step makes it grow.
func (j *Job) Resonates() bool {
	c := &j.curvature
	return c.bound > 0 && c.bound < tightLimit && c.momentum > highMomentum && j.Similarity() > fullSimilarity
}

// Likeness returns how well this peer's update predicts the next one of a neighbour, as a cosine.
// Updates that oscillate are similar at all peers, but predict the opposite.
func (j *Job) Likeness() float64 {
	if j.Limited() && j.curvature.reverses() {
		return 0
	}
	return j.Similarity()
}

// stableGain returns the highest gain at which training is known to stay stable.
func (j *Job) stableGain() float64 {
	return min(cmp.Or(j.curvature.bound, maxBound), cmp.Or(j.course.MaxGain, maxBound), j.safeGain())
}

// safeGain returns the bound that divergences have set.
func (j *Job) safeGain() float64 { return cmp.Or(j.safeRate/j.rate(), maxBound) }

// rate returns the script's learning rate, or 1 if it is unknown.
func (j *Job) rate() float64 { return cmp.Or(j.course.Rate, 1) }

// recordStability updates the limits after a block. before is the learning rate of the previous one.
func (j *Job) recordStability(done protocol.Trained, before float64) {
	j.suspect = max(j.suspect-1, 0)
	if !j.course.Follows || len(j.neighbours) == 0 || len(done.Change) != len(j.sketch.recent) {
		j.curvature = curvature{}
		return
	}
	if gain := min(j.block.Gain, j.safeGain()); gain > raisedGain {
		j.raised = gain // each divergence halves it, so a script that diverges by itself soon stops
		j.suspect = suspectBlocks
	}
	if j.course.Rate > 0 && before > j.course.Rate {
		j.curvature.relax(min(before/j.course.Rate, maxBound))
	}
	j.curvature.add(move{
		start: done.Start, change: done.Change, steps: float64(done.Steps), rate: j.rate(), gain: max(j.block.Gain, 1),
		isSteady: j.course.Rate > 0 && j.course.Rate == before,
	}, j.config.Sample)
	j.countHold(done.Steps)
}

// Stability returns what the gain may have done to the latest block. A shared step is never unstable: it has no gain,
// and its change may be the copy of another peer's model.
func (j *Job) Stability() protocol.Stability {
	switch {
	case j.suspect == 0:
		return protocol.AsWritten
	case j.curvature.exploded && !j.Shares():
		return protocol.Unstable
	}
	return protocol.Raised
}

// Diverged makes the gain start again from 1. If the gain may be the cause, it then stays below half of what it was,
// until the script lowers its learning rate.
func (j *Job) Diverged() {
	j.losses.alarm = 1
	j.sketch.reset()
	j.curvature.update = nil
	if j.suspect > 0 {
		j.safeRate = j.rate() * j.raised / 2
	}
}

// countHold attributes the steps of a block to what has held back its gain, if anything has.
func (j *Job) countHold(steps int) {
	j.holds.Steps += steps
	possible := j.peers()
	if j.Shares() || !j.config.Gains || j.block.Gain >= heldShare*possible {
		return
	}
	limit, cause := j.limit()
	ofSimilarity := redundancy(0, j.Similarity(), 0)
	ofInterval := redundancy(j.interval(), 0, j.decay())
	switch {
	case limit < heldShare*possible:
		if cause == ByCoverage && j.dataDiffer() {
			cause = ByOwnData
		}
	case j.losses.alarm > max(ofSimilarity, ofInterval):
		cause = ByDivergence
	case ofSimilarity > ofInterval:
		cause = BySimilarity
	default:
		cause = ByInterval
	}
	j.holds.By[cause] += steps
}
