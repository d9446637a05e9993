package storm

import (
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/lifecycle"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/vec"
)

const (
	// endingSpread is the period in which the peers begin to finish. It exceeds their wait for each other.
	endingSpread = 4 * consensus.Second
	// maxEnding bounds the time from a peer's last step to its final model: that of trickle's final average, and a margin.
	maxEnding = 620 * consensus.Second
)

// endingPhase lets all peers finish at different times, and kills one in eight during its ending. Every other peer must
// end in time, with a usable model. It returns those models.
func (r *run) endingPhase() (finals [][]float32) {
	random, peers := seed.Stream(r.plan.Seed, "ending"), r.network.Running()
	var survivors []consensus.Peer
	joining := map[consensus.Peer]bool{} // when told to finish; such a peer has no model to end with
	for _, name := range peers {
		at := r.network.Now().Add(endingSpread.Times(random.Float64()))
		r.network.At(at, func() {
			m := r.network.Machine(name)
			joining[name] = m != nil && m.Phase() == lifecycle.Joining
			r.network.Finish(name)
		})
		if random.IntN(8) == 0 {
			r.network.At(at.Add(consensus.Second.Times(random.Float64())), func() { r.network.Kill(name) })
		} else if !r.peers[name].paused {
			survivors = append(survivors, name)
		}
	}
	deadline := r.network.Now().Add(endingSpread + r.longestBlock + maxEnding)
	for _, name := range survivors {
		for r.ok() && r.network.Machine(name) != nil {
			if r.runUntil(r.network.Now() + checkInterval); r.network.Now() > deadline {
				r.failf("endless", "peer %s has not ended", name)
			}
		}
		if !joining[name] && r.ok() {
			finals = append(finals, r.finalModel(name))
		}
	}
	return finals
}

// finalModel returns the model with which a peer has ended, and checks it.
func (r *run) finalModel(name consensus.Peer) []float32 {
	x := r.network.Final(name)
	if len(x) == 0 {
		r.failf("final", "peer %s has ended without a model", name)
	} else if !vec.Within(x, maxNorm) {
		r.failf("final", "peer %s has ended with %v", name, x)
	}
	return x
}

// anchored reports whether a peer that still has neighbours is pulled towards an anchor. The peers then need not agree,
// and the mean of their estimates moves.
func (r *run) anchored() bool {
	return slices.ContainsFunc(r.network.Running(), func(name consensus.Peer) bool {
		m := r.network.Machine(name)
		return m.Phase() == lifecycle.Outlasting && m.Status().Training > 0
	})
}
