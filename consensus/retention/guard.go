// Package retention keeps a peer that outlasts its neighbours from forgetting their data. It measures client drift and,
// once the neighbours are gone, pulls training towards the shared model, which is called the anchor.
//
// A [Guard] decides when to do so, and does the arithmetic if it sees the parameters. Otherwise the driver runs an
// [InPlace] beside its trainer. Package lifecycle drives the guard; docs/reference/ENDING.md describes the behaviour.
package retention

import (
	"math"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// Config configures a Guard.
type Config struct {
	Tensors     []vec.Range // of the parameter vector, except counters
	MinPartners int         // neighbours that a mix needs; 0: one
	Attackers   int         // neighbours that may lie
	InPlace     bool        // blocks carry no parameters
	Disabled    bool        // the guard only counts partners
}

// Guard anchors training to the shared model if it has measured high drift and either all neighbours are gone or some
// have finished. A single failure in a larger run does not trigger it, so that it does not slow the other peers.
type Guard struct {
	drift
	config  Config
	present map[protocol.Peer]bool // partners: linked neighbours whose estimates were mixed

	// See protocol.RetentionState.
	together, anchorAge uint64
	lead                float64
	finished            []protocol.Peer

	// These are used only in place.
	finishing protocol.Peer // the latest neighbour to begin its final average
	anchoring protocol.Anchoring
}

const (
	minHorizon = 10 // local steps
	// maxAnchorAge is the ratio of anchored steps to shared steps at which the anchor is dropped.
	maxAnchorAge = 100
	// iidSurvival is the survival typical of identically distributed data.
	iidSurvival = 0.3
	// similarityNoise is the similarity that samples can show for disjoint data.
	similarityNoise = 0.01
	// Bounds of the factor that recipes are assumed to put on an update.
	maxScale    = 2
	minScale    = 1.0 / 3
	maxLead     = 100
	maxFinished = 256
)

// New returns a guard that has measured nothing.
func New(c Config) *Guard {
	return &Guard{drift: drift{tensors: c.Tensors}, config: c, present: map[protocol.Peer]bool{}}
}

// Joined records that the peer starts from a model that others have trained for the given number of steps.
func (r *Guard) Joined(steps uint64) { r.together = steps }

// Anchored reports whether training is constrained.
func (r *Guard) Anchored() bool { return r.anchor != nil }

// Drifts reports whether mixing cancels most of this peer's updates, as measured in place.
func (r *Guard) Drifts() bool { return r.config.InPlace && r.high }

// AnchorDue reports whether the peer is alone and the next block will be the first that is constrained.
func (r *Guard) AnchorDue() bool { return r.skewed() && r.anchor == nil && r.Alone() }

// Partners returns the number of linked neighbours that the peer has mixed with.
func (r *Guard) Partners() int { return len(r.present) }

// Alone reports whether too few neighbours are left to mix with.
func (r *Guard) Alone() bool { return len(r.present) < max(1, r.config.MinPartners) }

// Mixed records x, the estimate after a mix. Stale sources are ignored because their sender may have failed.
func (r *Guard) Mixed(used []protocol.Source, x []float32) {
	fresh := false
	for _, s := range used {
		if s.Fresh && !r.present[s.Peer] {
			r.present[s.Peer] = true
			r.finished = slices.DeleteFunc(r.finished, func(p protocol.Peer) bool { return p == s.Peer })
		}
		fresh = fresh || s.Fresh && s.Weight > 0
	}
	if x != nil && !r.config.Disabled && (fresh || r.anchor != nil) {
		r.update(x, len(r.present)+1)
	}
}

// Left records the departure of a neighbour that did lead steps for each step of this peer.
func (r *Guard) Left(peer protocol.Peer, lead float64, finished bool) {
	if !r.present[peer] {
		return
	}
	delete(r.present, peer)
	r.lead = lead
	if finished && len(r.finished) < maxFinished {
		r.finished = append(r.finished, peer)
	}
}

// Finishing records that a neighbour has begun its final average. Without a moving average, the anchor must come from
// those exchanges: by the time the neighbour has left, a few local steps have already lost some of its data.
func (r *Guard) Finishing(peer protocol.Peer) { r.finishing = peer }

// Trained records a block and returns its parameters, constrained if training is anchored.
func (r *Guard) Trained(job protocol.Train, done protocol.Trained) []float32 {
	switch {
	case r.config.Disabled:
	case r.config.InPlace:
		r.trainedInPlace(done, r.weightOf(job.Division.For(done.Course)))
	default:
		return r.trainedVector(job, done)
	}
	return done.Params
}

func (r *Guard) trainedVector(job protocol.Train, done protocol.Trained) []float32 {
	if r.updateAnchor(); r.Anchored() {
		r.anchorAge += uint64(done.Steps)
		horizon := r.horizon(minHorizon, 1.0/maxAnchorAge+r.similarity())
		return r.constrain(job.Params, done, horizon, min(1, r.similarity()*float64(r.anchorAge)/r.sharedSteps()))
	}
	if r.mean != nil {
		if r.stale() {
			r.restart(job.Params)
		}
		r.together += uint64(done.Steps)
		r.record(job, done, r.weightOf(job.Division.For(done.Course)))
	}
	return done.Params
}

// weightOf returns the weight of a block in the average, relative to an equal one. Without it, a small portion of a
// shared batch would seem to be cancelled by the neighbours' data.
func (r *Guard) weightOf(d protocol.Division) float32 {
	if d.Peers == 0 {
		return 1
	}
	return float32(d.Fraction() * float64(len(r.present)+1))
}

// trainedInPlace updates r.anchoring. Drift counts as low until it is measured.
func (r *Guard) trainedInPlace(done protocol.Trained, weight float32) {
	if done.Survival != nil && !r.Alone() && !r.Anchored() {
		r.survival = *done.Survival * float64(len(r.present)+len(r.finished)+1) / float64(weight)
		r.high = r.survival < driftLimit
	}
	horizon := 0.0
	if r.updateAnchor(); r.Anchored() {
		r.anchorAge += uint64(done.Steps)
		// Updates keep their component along the drift, so even two of them lose accuracy.
		horizon = r.horizon(1, max(r.similarity()-similarityNoise, 1.0/(maxAnchorAge*maxAnchorAge)))
	} else if !r.Alone() {
		r.together += uint64(done.Steps)
	}
	if !r.present[r.finishing] {
		r.finishing = ""
	}
	r.anchoring = protocol.Anchoring{
		Horizon: int(min(horizon, math.MaxInt32)), Capture: r.finishing != "" && r.high && !r.Anchored(),
	}
}

// Anchoring returns the instruction for the next block and the next turn of a model that is trained in place.
func (r *Guard) Anchoring() protocol.Anchoring { return r.anchoring }

// updateAnchor sets or drops the anchor. Attackers can claim to have finished, so the number of finished neighbours
// must exceed train.attackers.
func (r *Guard) updateAnchor() {
	switch {
	case !r.Alone() && len(r.finished) <= r.config.Attackers:
		r.anchor, r.anchorAge = nil, 0
	case !r.skewed() || float64(r.anchorAge) > maxAnchorAge*r.sharedSteps():
		r.finished, r.anchorAge = nil, 0
		if r.anchor != nil || r.Alone() {
			r.together = 0
			r.reset()
		}
	case r.anchor == nil:
		r.anchor = append([]float32{}, r.mean...) // empty in place
	}
}

// stale reports whether linked neighbours have sent nothing for so long that the estimate is better than its mean.
func (r *Guard) stale() bool {
	return float64(r.pending)*min(r.similarity(), 1) > driftWindow || r.pending > driftWindow+4*(r.measured-r.pending)
}

// sharedSteps is the amount of training behind the anchor.
func (r *Guard) sharedSteps() float64 {
	return float64(max(r.together, 1)) * min(max(r.lead, 1), maxLead)
}

// similarity is near 0 if the neighbours had other data, and 1 or more if their data were like this peer's. Recipes
// scale the updates of a fast peer down and those of a slow one up, which changes their survival with any data.
func (r *Guard) similarity() float64 {
	scale := 1.0
	if r.lead > 0 {
		scale = min(max(r.lead, minScale), maxScale)
	}
	ratio := min(max(r.survival+r.credit, 0), 1) / scale / iidSurvival
	return float64((ratio * ratio) * (ratio * ratio))
}

// horizon is the time constant of the decay towards the anchor. It grows as the anchor ages, so that a peer that was
// left early still learns, and much faster where the data were alike. It also grows with the share of neighbours
// that remain.
func (r *Guard) horizon(least, growth float64) float64 {
	age := float64(r.anchorAge)
	steps := least + growth*age*age/r.sharedSteps()
	if r.Alone() {
		return steps
	}
	return steps * float64(len(r.finished)+len(r.present)) / float64(len(r.finished))
}

// Diverged discards the measurement after a diverged block.
func (r *Guard) Diverged() {
	if r.anchor == nil {
		r.reset()
	}
}
