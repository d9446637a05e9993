package lifecycle_test

import (
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/test/testkit"
)

const costlyTotal = 1500

var costlyStart = slices.Repeat([]float32{1}, 1<<13)

// costlyExchanges returns a run of trickle in which one exchange of the model pauses a peer for half a step. It also
// returns the share of the time for which p0 has paused.
func costlyExchanges(t *testing.T, change func(*run)) (r *run, sooner, paused float64) {
	r = newRun(t, "trickle", costlyTotal, equal(4), func(r *run) {
		r.config.Params, r.config.MixCost = costlyStart, 4*0.5/1.5
		for i := range r.config.Peers {
			r.config.Peers[i].Step = stepTime
		}
		r.config.Observe = func(at consensus.Time, self consensus.Peer, ev consensus.Event, effects []consensus.Effect) {
			if took, ok := ev.(consensus.MixTook); ok && self == "p0" && r.lastStep == 0 {
				paused += float64(took.Duration)
			}
			r.observe(at, self, ev, effects)
		}
	}, change)
	sooner = r.finish()
	return r, sooner, paused / float64(r.lastStep)
}

func TestTurnsTakeMoreTimeOnlyIfTheGainRepaysIt(t *testing.T) {
	testkit.Study(t)
	r, sooner, paused := costlyExchanges(t, func(*run) {})
	if sooner < 2.55 || paused < 0.1 || paused > 0.2 { // 1.84 times with pauses of 0.025
		t.Errorf("the run ends %.2f times sooner, and pauses for %.3f of the time", sooner, paused)
	}
	lone := newRun(t, "trickle", costlyTotal, equal(1), func(r *run) { r.config.Params = costlyStart })
	if lone.finish(); r.loss() > lone.loss() {
		t.Errorf("the loss is %v, and %v alone", r.loss(), lone.loss())
	}
	_, _, paused = costlyExchanges(t, func(r *run) {
		for _, b := range r.bowls {
			b.noise, b.peak = 0, 1e-4 // all peers make the same progress
		}
	})
	if paused > 0.035 {
		t.Errorf("without a gain, the run pauses for %.3f of the time", paused)
	}
}
