package node

import (
	"math"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/vec"
)

// retention decides when training is anchored to the shared model: while drift is high and either all neighbours are
// gone or some have finished. One that fails in the middle of a larger run does not slow the others down.
type retention struct {
	drift
	retained
	options consensus.Options // complete
	present []consensus.Peer  // linked neighbours whose estimates were mixed
}

// retained is the part of retention that a checkpoint holds as JSON.
type retained struct {
	Together uint64           `json:"together"` // local steps with neighbours, and those of a fetched state
	Lead     float64          `json:"lead"`     // steps of the neighbour that left last for each step of this peer
	Anchored uint64           `json:"anchored"` // local steps since the anchor was set
	Finished []consensus.Peer `json:"finished"` // neighbours that left at or near the end of their run
}

const (
	leastHorizon = 10 // local steps
	// outgrown is the ratio of anchored steps to shared steps at which the anchor is dropped.
	outgrown = 100
	// alike is a survival that is typical of identically distributed data.
	alike = 0.3
	// Bounds of the factor that recipes are assumed to put on an update.
	mostScale   = 2
	leastScale  = 1.0 / 3
	maxLead     = 100
	maxFinished = 256
)

// alone reports whether too few neighbours are left to mix with.
func (r *retention) alone() bool { return len(r.present) < max(1, r.options.Least()) }

// mixed takes the estimate after a mix. Old estimates do not count: their sender may be dead.
func (r *retention) mixed(used []consensus.Source, x []float32) {
	fresh := false
	for _, s := range used {
		if s.Fresh && !slices.Contains(r.present, s.Peer) {
			r.present, r.Finished = append(r.present, s.Peer), without(r.Finished, s.Peer)
		}
		fresh = fresh || s.Fresh && s.Weight > 0
	}
	// With pooled data the remaining peers take over the samples of one that leaves.
	if r.options.Share == "" && (fresh || r.anchor != nil) {
		r.update(x, len(r.present)+1)
	}
}

// left takes the loss of a neighbour that did lead steps for each step of this peer.
func (r *retention) left(peer consensus.Peer, lead float64, finished bool) {
	if !slices.Contains(r.present, peer) {
		return
	}
	r.present, r.Lead = without(r.present, peer), lead
	if finished && len(r.Finished) < maxFinished {
		r.Finished = append(r.Finished, peer)
	}
}

// trained returns the parameters that the core gets as the result of a block.
func (r *retention) trained(job consensus.Train, done consensus.Trained) []float32 {
	r.decide()
	if r.anchor != nil {
		r.Anchored += uint64(done.Steps)
		return r.constrain(job.Params, done, r.horizon(), min(1, r.similarity()*float64(r.Anchored)/r.sharedSteps()))
	}
	if r.mean != nil {
		if r.stale() {
			r.restart(job.Params)
		}
		r.Together += uint64(done.Steps)
		r.record(job, done)
	}
	return done.Params
}

// decide sets or drops the anchor. Attackers can claim to have finished, so it takes one more than their number.
func (r *retention) decide() {
	switch {
	case !r.alone() && len(r.Finished) <= r.options.Attackers:
		r.anchor, r.Anchored = nil, 0
	case !r.high || float64(r.Anchored) > outgrown*r.sharedSteps():
		r.Finished, r.Anchored = nil, 0
		if r.anchor != nil || r.alone() {
			r.Together = 0
			r.reset()
		}
	case r.anchor == nil:
		r.anchor = vec.Clone(r.mean)
	}
}

// stale reports whether linked neighbours have sent nothing for so long that the estimate is better than its mean.
func (r *retention) stale() bool {
	return float64(r.pending)*min(r.similarity(), 1) > driftWindow || r.pending > driftWindow+4*(r.measured-r.pending)
}

// sharedSteps is the amount of training behind the anchor.
func (r *retention) sharedSteps() float64 {
	return float64(max(r.Together, 1)) * min(max(r.Lead, 1), maxLead)
}

// similarity is near 0 if the neighbours had other data, and 1 or more if their data were like this peer's. Recipes
// scale the updates of a fast peer down and those of a slow one up, which changes their survival with any data.
func (r *retention) similarity() float64 {
	scale := 1.0
	if r.Lead > 0 {
		scale = min(max(r.Lead, leastScale), mostScale)
	}
	return math.Pow(min(max(r.survival, 0), 1)/scale/alike, 4)
}

// horizon is the time constant of the decay towards the anchor. It grows as the anchor ages, so that a peer that was
// left early still learns, and much faster where the data were alike. It also grows with the share of neighbours
// that remain.
func (r *retention) horizon() float64 {
	age := float64(r.Anchored)
	growth := 1.0/outgrown + r.similarity()
	steps := leastHorizon + growth*age*age/r.sharedSteps()
	if r.alone() {
		return steps
	}
	return steps * float64(len(r.Finished)+len(r.present)) / float64(len(r.Finished))
}

// diverged discards a measurement that the last block has spoiled.
func (r *retention) diverged() {
	if r.anchor == nil {
		r.reset()
	}
}

// without returns a copy of peers that lacks one.
func without(peers []consensus.Peer, peer consensus.Peer) []consensus.Peer {
	return slices.DeleteFunc(slices.Clone(peers), func(p consensus.Peer) bool { return p == peer })
}
