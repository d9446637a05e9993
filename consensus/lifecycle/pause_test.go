package lifecycle_test

import (
	"math/rand/v2"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/testnet/sim"
)

// counter adds 1 to every parameter in every step, so the parameters show how much progress a model has kept.
type counter struct{}

func (counter) Step(x []float32) (float32, error) {
	for i := range x {
		x[i]++
	}
	return 1, nil
}

func (counter) State() ([]byte, error) { return nil, nil }
func (counter) Restore([]byte) error   { return nil }

// counting gives every peer a counter and no limit. extra returns what a peer's step takes beyond stepTime.
func counting(clock bool, extra func(vertex, step int) consensus.Duration) func(*run) {
	return func(r *run) {
		r.config.Clock, r.config.Params = clock, []float32{1000, 1000}
		for i := range r.config.Peers {
			p, step := &r.config.Peers[i], 0
			pace := p.Pace
			*p = sim.Peer{Name: p.Name, Trainer: counter{}, Link: p.Link, Pace: func() consensus.Duration {
				step++
				return pace() + extra(i, step)
			}}
		}
	}
}

func (r *run) progress(vertex int) float64 {
	return float64(r.Machine(peerName(vertex)).Params()[0] - 1000)
}

// runWatching runs for some steps, and returns the largest fall in the progress of p0.
func (r *run) runWatching(steps int) (fall float64) {
	best, begin := r.progress(0), float64(r.Now())/float64(stepTime)
	for step := range steps {
		r.runSteps(begin + float64(step+1))
		best = max(best, r.progress(0))
		fall = max(fall, best-r.progress(0))
	}
	return fall
}

func TestAPausedScriptHoldsNoNeighbourBack(t *testing.T) {
	for _, c := range []struct {
		recipe string
		peers  int
		clock  bool
		kept   float64
	}{
		{"auto", 2, false, 0.95},
		{"auto", 2, true, 0.95},
		{"auto", 4, true, 0.95},
		{"trickle", 2, true, 0.95},
		{"pulse", 2, false, 0.9},
		{"cutoff", 2, false, 0.9},
		{"quorum", 4, false, 0.7}, // as without a pause: it mixes estimates of the previous round
	} {
		const before, pause = 100, 600
		r := newRun(t, c.recipe, 0, equal(c.peers), counting(c.clock, func(vertex, step int) consensus.Duration {
			if vertex == 1 && step == before {
				return pause * stepTime
			}
			return 0
		}))
		r.runSteps(before + pause - 10)
		if kept := r.progress(0) / (before + pause - 10); kept < c.kept {
			t.Errorf("%+v: p0 has kept %.2f of its steps", c, kept)
		}
		if fall := r.runWatching(200); fall > 20 || r.progress(1) < r.progress(0)-20 {
			t.Errorf("%+v: after the pause p0 fell by %.0f steps to %.0f, and p1 has %.0f", c, fall, r.progress(0),
				r.progress(1))
		}
	}
}

func TestStepsInBurstsAreKept(t *testing.T) {
	for _, recipe := range []string{"auto", "trickle"} {
		for _, c := range []struct{ burst, pause int }{{16, 33}, {4, 10}, {64, 500}} {
			const bursts = 12
			random := rand.New(rand.NewPCG(1, 2))
			r := newRun(t, recipe, 0, equal(2), counting(true, func(_, step int) consensus.Duration {
				if step%c.burst == 0 {
					return stepTime.Times(float64(c.pause) * (0.8 + 0.4*random.Float64()))
				}
				return 0
			}))
			r.runSteps(float64(bursts * (c.burst + c.pause)))
			// Where the bursts of the two peers alternate, each continues from the other's steps.
			if kept := r.progress(0) / float64(bursts*c.burst); kept < 0.9 || kept > 2 {
				t.Errorf("%s, %+v: p0 has kept %.2f of its steps", recipe, c, kept)
			}
		}
	}
}

func TestAPeerThatSlowsDownStaysInTheMix(t *testing.T) {
	r := newRun(t, "auto", 0, equal(2), counting(true, func(int, int) consensus.Duration { return 0 }))
	r.runSteps(100)
	r.Slow("p1", 6)
	r.runSteps(600)
	r.mixes = 0
	if r.runSteps(700); r.mixes < 90 {
		t.Errorf("p1 was in %d of the last 100 mixes of p0", r.mixes)
	}
}
