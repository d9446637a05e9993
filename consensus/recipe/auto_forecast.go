package recipe

import (
	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/protocol"
)

// forecast restores the progress that a mix without a wait undoes, because the neighbours have trained on since they
// published. There are two ways to do so.
//
// A peer can enlarge its next update, which the neighbours then average. That suits noisy and skewed updates, but it
// delays the gradient, and with momentum a small delay makes a high learning rate unstable. Or it can take its own
// update for theirs, and add that after the mix. This has no delay, but suits only updates that are alike.
type forecast struct {
	trained engine.Point // the result of the block that the next mix closes
	share   float64      // of the second way
	blocks  float64      // the factor on the update that is added after the mix
}

// alikeFrom is the cosine between peers' updates from which a peer's own stands for the others'.
const alikeFrom = 0.3

func (f *forecast) record(m *engine.Machine, done protocol.Trained) {
	f.trained = m.Block().Result(done)
	f.share = min(max(done.Similarity/alikeFrom, 0), 1)
}

// divide takes the blocks of progress that a mix undoes, and returns the part that the next update must restore.
func (f *forecast) divide(behind float64) float64 {
	f.blocks = float64(f.share * behind)
	return behind - f.blocks
}

// apply adds the rest after the mix that closes a round.
func (f *forecast) apply(m *engine.Machine) {
	if f.blocks > 0 && f.trained.Params != nil {
		m.MoveTo(m.Point().MoveBy(float32(f.blocks), m.Block().Origin(), f.trained))
	}
	f.trained = engine.Point{}
}

// beatsBehind returns how long ago n published its estimate, in beats. Mixing it with weight w undoes w times that many
// beats of progress.
func beatsBehind(m *engine.Machine, n *engine.Neighbour, beat protocol.Duration) float64 {
	const (
		transit = 0.7 // of the time to send to all neighbours, on average
		most    = 1.5 // an older estimate loses weight instead
	)
	if beat == 0 {
		return 0
	}
	return min(float64(m.Age(n)+m.Timing().Send.Times(transit))/float64(beat), most)
}
