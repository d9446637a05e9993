// Package retention keeps a peer that outlasts its neighbours from forgetting their data. guard.go decides when to
// constrain training; drift.go measures client drift and applies the constraint, and in_place.go does both
// without a copy of the model. See docs/RUNNING.md.
package retention

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/train/tensor"
	"github.com/starling-ml/starling/vec"
)

// Guard anchors training to the shared model while drift is high and either all neighbours are gone or some have
// finished. A single failure in a larger run does not trigger it, so that it does not slow the other peers.
type Guard struct {
	drift
	history
	options   consensus.Options // with the recipe's defaults
	present   []consensus.Peer  // linked neighbours whose estimates were mixed
	inPlace   *InPlace          // nil: the guard has vectors
	finishing consensus.Peer    // the latest neighbour to begin its final average
}

// history is the part of a Guard that a checkpoint stores as JSON.
type history struct {
	Together  uint64           `json:"together"` // local steps with neighbours, and those of a fetched state
	Lead      float64          `json:"lead"`     // steps of the neighbour that left last for each step of this peer
	AnchorAge uint64           `json:"anchored"` // local steps since the anchor was set
	Finished  []consensus.Peer `json:"finished"` // neighbours that left at or near the end of their run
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

// New returns a guard for a model. The options must include the recipe's defaults.
func New(layout tensor.Layout, options consensus.Options) *Guard {
	return &Guard{drift: newDrift(layout), options: options}
}

// Joined records that the peer starts from a model that others have trained for the given number of steps.
func (r *Guard) Joined(steps uint64) { r.Together = steps }

// Anchored reports whether training is constrained.
func (r *Guard) Anchored() bool { return r.anchor != nil }

// AnchorDue reports whether the peer is alone and the next block will be the first that is constrained.
func (r *Guard) AnchorDue() bool { return r.high && r.anchor == nil && r.Alone() }

// Partners returns the number of linked neighbours that the peer has mixed with.
func (r *Guard) Partners() int { return len(r.present) }

// Alone reports whether too few neighbours are left to mix with.
func (r *Guard) Alone() bool { return len(r.present) < max(1, r.options.Least()) }

// Mixed records x, the estimate after a mix. Stale sources are ignored because their sender may have failed.
func (r *Guard) Mixed(used []consensus.Source, x []float32) {
	fresh := false
	for _, s := range used {
		if s.Fresh && !slices.Contains(r.present, s.Peer) {
			r.present, r.Finished = append(r.present, s.Peer), without(r.Finished, s.Peer)
		}
		fresh = fresh || s.Fresh && s.Weight > 0
	}
	// With pooled data the remaining peers take over the samples of one that leaves.
	if r.inPlace == nil && r.options.Share == "" && (fresh || r.anchor != nil) {
		r.update(x, len(r.present)+1)
	}
}

// Left records the departure of a neighbour that did lead steps for each step of this peer.
func (r *Guard) Left(peer consensus.Peer, lead float64, finished bool) {
	if !slices.Contains(r.present, peer) {
		return
	}
	r.present, r.Lead = without(r.present, peer), lead
	if finished && len(r.Finished) < maxFinished {
		r.Finished = append(r.Finished, peer)
	}
}

// Trained records a block and returns its parameters, constrained if training is anchored.
func (r *Guard) Trained(job consensus.Train, done consensus.Trained) []float32 {
	if r.inPlace != nil {
		r.trainedInPlace(uint64(done.Steps))
		return nil
	}
	r.updateAnchor()
	if r.anchor != nil {
		r.AnchorAge += uint64(done.Steps)
		return r.constrain(job.Params, done, r.horizon(), min(1, r.similarity()*float64(r.AnchorAge)/r.sharedSteps()))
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

// updateAnchor sets or drops the anchor. Attackers can claim to have finished, so the number of finished neighbours
// must exceed train.attackers.
func (r *Guard) updateAnchor() {
	switch {
	case !r.Alone() && len(r.Finished) <= r.options.Attackers:
		r.anchor, r.AnchorAge = nil, 0
	case !r.high || float64(r.AnchorAge) > maxAnchorAge*r.sharedSteps():
		r.Finished, r.AnchorAge = nil, 0
		if r.anchor != nil || r.Alone() {
			r.Together = 0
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
	return float64(max(r.Together, 1)) * min(max(r.Lead, 1), maxLead)
}

// similarity is near 0 if the neighbours had other data, and 1 or more if their data were like this peer's. Recipes
// scale the updates of a fast peer down and those of a slow one up, which changes their survival with any data.
func (r *Guard) similarity() float64 {
	scale := 1.0
	if r.Lead > 0 {
		scale = min(max(r.Lead, minScale), maxScale)
	}
	return math.Pow(min(max(r.survival, 0), 1)/scale/iidSurvival, 4)
}

// horizon is the time constant of the decay towards the anchor. It grows as the anchor ages, so that a peer that was
// left early still learns, and much faster where the data were alike. It also grows with the share of neighbours
// that remain.
func (r *Guard) horizon() float64 {
	age := float64(r.AnchorAge)
	least, growth := float64(minHorizon), 1.0/maxAnchorAge+r.similarity()
	if r.inPlace != nil { // updates keep their component along the drift, so even two of them lose accuracy
		least, growth = 1, max(r.similarity()-similarityNoise, 1.0/(maxAnchorAge*maxAnchorAge))
	}
	steps := least + growth*age*age/r.sharedSteps()
	if r.Alone() {
		return steps
	}
	return steps * float64(len(r.Finished)+len(r.present)) / float64(len(r.Finished))
}

// Diverged discards the measurement after a diverged block.
func (r *Guard) Diverged() {
	if r.anchor == nil {
		r.reset()
	}
}

// without returns a copy of peers with peer removed.
func without(peers []consensus.Peer, peer consensus.Peer) []consensus.Peer {
	return slices.DeleteFunc(slices.Clone(peers), func(p consensus.Peer) bool { return p == peer })
}

// A checkpoint has this file and these vectors only if drift was high.
const (
	retentionFile = "retention.json"
	meanVector    = "retention/mean"
	sumVector     = "retention/sum"
	anchorVector  = "retention/anchor"
)

// savedState is the content of retention.json.
type savedState struct {
	history
	Survival float64 `json:"survival"`
}

// Save adds the guard's vectors to those of a checkpoint and returns its files. It saves nothing if drift is low.
func (r *Guard) Save(vectors map[string][]float32) []checkpoint.File {
	if !r.high {
		return nil
	}
	if r.inPlace == nil {
		vectors[meanVector], vectors[sumVector] = vec.Clone(r.mean), vec.Clone(r.sum)
	}
	if len(r.anchor) > 0 {
		vectors[anchorVector] = r.anchor
	}
	state := savedState{r.history, r.survival}
	state.Finished = slices.Clone(state.Finished)
	write := func(w io.Writer) error { return json.NewEncoder(w).Encode(state) }
	return []checkpoint.File{{Name: retentionFile, Write: write}}
}

// Load restores the state that Save stored.
func (r *Guard) Load(loaded *checkpoint.Loaded, vectors map[string][]float32) error {
	_, saved := loaded.Manifest.Files[retentionFile]
	if !saved || r.inPlace == nil && (vectors[meanVector] == nil || vectors[sumVector] == nil) || r.options.Share != "" {
		return nil
	}
	var state savedState
	text, err := loaded.ReadAll(retentionFile)
	if err == nil {
		err = json.Unmarshal(text, &state)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", retentionFile, err)
	}
	if r.inPlace == nil { // in place, the restored parameters become the anchor
		r.mean, r.sum, r.anchor = vectors[meanVector], vectors[sumVector], vectors[anchorVector]
	}
	r.history, r.survival = state.history, state.Survival
	r.measured, r.high = int(min(state.Together, 1<<30)), true
	return nil
}
