package lifecycle_test

import (
	"math"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/job"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/vec"
)

// silent is a bowl that reports no loss. From a position on, a raised learning rate multiplies the parameters by a
// factor in each step.
type silent struct {
	*bowl
	from   float64
	factor float32
}

func (s silent) Step(x []float32) (float32, error) {
	_, err := s.bowl.Step(x)
	last := len(s.gains) - 1
	if s.factor != 0 && s.positions[last] >= s.from && s.rate > 1.8*s.peak {
		for i := range x {
			x[i] *= s.factor
		}
	}
	return 0, err
}

func TestARateNearItsLimitGetsNoGainUntilItFalls(t *testing.T) {
	testkit.Study(t)
	for _, recipe := range gaining {
		r := newRun(t, recipe, 1000, equal(4), func(r *run) {
			for i, b := range r.bowls {
				b.peak = 1
				b.noise = 1
				r.config.Peers[i].Trainer = silent{bowl: b}
			}
		})
		r.finish()
		r.requireOneModel()
		gains := r.bowls[0].gains
		if early, late := slices.Max(gains[20:300]), slices.Max(gains[300:]); early > 1.3 || late < 2.5 {
			t.Errorf("%s: gains of up to %.2f at the high rate, and %.2f later", recipe, early, late)
		}
		if holds := r.status["p0"].Holds; holds.By[job.ByCurvature] < holds.Steps/2 {
			t.Errorf("%s: held back by %v", recipe, holds)
		}
	}
}

func TestARunThatDivergesUnderTheGainContinuesWithLess(t *testing.T) {
	lone := newRun(t, "auto", 2000, equal(1))
	lone.finish()
	for _, recipe := range gaining {
		for _, factor := range []float32{-3, -20, 1e30} {
			r := newRun(t, recipe, 2000, equal(4), func(r *run) {
				for i, b := range r.bowls {
					r.config.Peers[i].Trainer = silent{b, 300, factor}
				}
			})
			r.runSteps(140)
			for _, peer := range []consensus.Peer{"p0", "p1", "p2", "p3"} {
				if peak := vec.Peak(r.Machine(peer).Params()); peak > 8 {
					t.Errorf("%s, factor %v: %s continues with a parameter of %v", recipe, factor, peer, peak)
				}
			}
			sooner := r.finish()
			r.requireOneModel()
			if r.loss() > 1.3*lone.loss() || sooner < 1.5 || r.status["p0"].Holds.By[job.ByDivergence] == 0 {
				t.Errorf("%s, factor %v: loss %.3f, alone %.3f; %.2f times sooner; held back by %v", recipe, factor,
					r.loss(), lone.loss(), sooner, r.status["p0"].Holds)
			}
		}
	}
}

// spoiled is a bowl that diverges once, in its first step from a position on.
type spoiled struct {
	*bowl
	from float64
}

func (f *spoiled) Step(x []float32) (float32, error) {
	if f.positions[len(f.positions)-1] < f.from {
		return f.bowl.Step(x)
	}
	f.from = math.Inf(1)
	return float32(math.NaN()), nil
}

// The peer's own last steps and its neighbours' replicas can both be far older than its estimate.
func TestADivergenceTakesBackFewSteps(t *testing.T) {
	const stall, stallSteps, maxLost = 100, 80, 30
	for name, c := range map[string]struct {
		peers int
		from  float64
		begin func(*run)
	}{
		"after its own pause":      {3, 270, func(r *run) { r.Delay("p0", stallSteps*stepTime) }},
		"while a neighbour pauses": {2, 230, func(r *run) { r.Pause("p1") }},
	} {
		for _, recipe := range gaining {
			divergences := 0
			r := newRun(t, recipe, 1000, equal(c.peers), func(r *run) {
				r.config.Peers[0].Trainer = &spoiled{r.bowls[0], c.from}
				r.config.Observe = func(_ consensus.Time, _ consensus.Peer, _ consensus.Event, effects []consensus.Effect) {
					for _, effect := range effects {
						if _, ok := effect.(consensus.Diverged); !ok {
							continue
						}
						divergences++
						if m := r.Machine("p0"); m.Position()-m.ModelPosition() > maxLost {
							t.Errorf("%s, %s: the model returns from %.0f to %.0f", recipe, name, m.Position(), m.ModelPosition())
						}
					}
				}
			})
			r.runSteps(stall)
			c.begin(r)
			r.runSteps(stall + 2*stallSteps)
			if divergences != 1 {
				t.Errorf("%s, %s: %d divergences", recipe, name, divergences)
			}
		}
	}
}

// atLimit sets nine tenths of the highest stable rate.
func atLimit(r *run) {
	for _, b := range r.bowls {
		b.peak = 1.8
		b.noise = 1
		b.total = 1e9 // the rate stays constant
	}
}

// Peers that do not wait enlarge their updates by about a third, which this rate does not tolerate.
func TestPeersAtTheLimitOfStabilityEndBelowTheLoneLoss(t *testing.T) {
	testkit.Study(t)
	lone := newRun(t, "auto", 400, equal(1), atLimit)
	lone.finish()
	for _, speeds := range [][]float64{equal(2), equal(8), {1, 0.97, 0.94, 0.9}} {
		r := newRun(t, "auto", 400, speeds, atLimit)
		sooner := r.finish()
		r.requireOneModel()
		if r.loss() > lone.loss() || sooner < 0.8 {
			t.Errorf("%v: loss %.2f, alone %.2f; %.2f times sooner", speeds, r.loss(), lone.loss(), sooner)
		}
	}
}

func TestALowRateIsNotHeldBack(t *testing.T) {
	for _, recipe := range gaining {
		r := newRun(t, recipe, 1500, equal(4))
		r.finish()
		holds := r.status["p0"].Holds
		if held := holds.By[job.ByCurvature] + holds.By[job.ByDivergence]; holds.Steps == 0 || held > holds.Steps/20 {
			t.Errorf("%s: held back by %v", recipe, holds)
		}
	}
}

func TestAScriptThatDivergesAtAnyRateStillStops(t *testing.T) {
	for _, recipe := range gaining {
		var tries []int
		r := newRun(t, recipe, 3000, equal(4), func(r *run) {
			r.config.Observe = func(_ consensus.Time, peer consensus.Peer, _ consensus.Event, effects []consensus.Effect) {
				for _, effect := range effects {
					if d, ok := effect.(consensus.Diverged); ok && peer == "p0" {
						tries = append(tries, d.Tries)
					}
				}
			}
		})
		r.runSteps(60) // the gain is at its full height
		r.bowls[0].noise = 1e30
		r.runSteps(140)
		if len(tries) <= 3 || len(tries) > 20 || tries[0] != 3 || tries[len(tries)-1] != 0 {
			t.Errorf("%s: the remaining tries are %v", recipe, tries)
		}
	}
}

// No wait brings these peers into step, so each mix undoes a part of their progress.
func TestLateEstimatesDoNotUpsetARateAtItsLimit(t *testing.T) {
	testkit.Study(t)
	lone := newRun(t, "auto", 400, equal(1), atLimit)
	lone.finish()
	for _, peers := range []int{2, 8} {
		r := newRun(t, "auto", 400, equal(peers), atLimit, withLatency(3*stepTime/2))
		r.finish()
		r.requireOneModel()
		if gain := slices.Max(r.bowls[0].gains[100:]); r.loss() > lone.loss() || gain > 1.1 {
			t.Errorf("%d peers: loss %.2f, alone %.2f; gains of up to %.2f", peers, r.loss(), lone.loss(), gain)
		}
	}
}

func TestSlowPeersDoNotMakeMomentumUnstable(t *testing.T) {
	for _, rate := range []float64{0.6, 1, 2} {
		for _, speeds := range [][]float64{{1, 0.95, 0.9, 0.8}, {1, 1, 1, 0.5}, {1, 0.5, 0.3, 0.1}} {
			r := newRun(t, "auto", 300, speeds, func(r *run) {
				for i, b := range r.bowls {
					b.peak = rate
					b.noise = 0.01
					r.config.Peers[i].Trainer = heavyBall{b, make([]float32, dimension)}
				}
			})
			r.runSteps(100)
			if x := r.Machine("p0").Params()[0]; x < -0.1 || x > 0.1 {
				t.Errorf("rate %v, speeds %v: a parameter has moved from 1 to %v, not to 0", rate, speeds, x)
			}
		}
	}
}
