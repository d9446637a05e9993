package lifecycle_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/vec"
)

// constantRate makes the mean of an odometer's parameters count steps of the clock.
func constantRate(r *run, vertex int) { r.bowls[vertex].total = math.Inf(1) }

// checkPositions compares the position of every running peer with the training in its parameters.
func (r *run) checkPositions(what string) {
	r.t.Helper()
	for _, peer := range r.Running() {
		m, steps := r.Machine(peer).Recipe(), 0.0
		for _, v := range m.Params() {
			steps += float64(v-1) / r.bowls[0].peak / float64(len(m.Params()))
		}
		if !m.Expects() && math.Abs(steps-m.Position()) > 0.1 {
			r.t.Fatalf("%s: %s holds %.2f steps at position %.2f", what, peer, steps, m.Position())
		}
	}
}

// Pieces, forecasts, distant neighbours, pauses, joins and checkpoints must all treat the position like a parameter.
func TestThePositionIsACoordinateOfAWholeModel(t *testing.T) {
	testkit.Numerical(t)
	for seed := range uint64(*faultSeeds / 2) {
		random := rand.New(rand.NewPCG(seed, 3))
		recipe := []string{"auto", "auto", "dpsgd", "weighted"}[seed%4]
		speeds := []float64{1, 1, 1, 0.1 + random.Float64()}
		r := newRun(t, recipe, 10_000, speeds, withOdometers(3*random.Float64()), eachPeer(constantRate), func(r *run) {
			r.config.Params = r.config.Params[:32]
			r.config.Peers[2].Link.Rate = []float64{0, 4000}[random.IntN(2)]
		})
		r.runSteps(10)
		r.Delay("p1", 20*stepTime)
		r.applyFaults(random, 120)
		r.runSteps(200)
		r.checkPositions(fmt.Sprintf("seed %d, %s", seed, recipe))
	}
}

// A fault that lasts for the rest of the run begins after a tenth of it.
func TestABadPeerCostsOnlyItsOwnWork(t *testing.T) {
	testkit.Numerical(t)
	const total = 400
	quiet := eachPeer(func(r *run, i int) {
		r.config.Tensors = []vec.Range{{Hi: dimension}}
		r.bowls[i].noise = 1
	})
	lone := newRun(t, "auto", total, equal(1), quiet)
	lone.finish()
	for name, fault := range map[string]func(*run){
		"hangs":     func(r *run) { r.Delay("p1", 1e6*consensus.Second) },
		"is slowed": func(r *run) { r.Slow("p1", 100) },
		"dies":      func(r *run) { r.Kill("p1") },
		"diverges":  func(r *run) { r.bowls[1].centre = float32(math.NaN()) },
	} {
		for _, recipe := range gaining {
			for _, peers := range []int{2, 3} {
				r := newRun(t, recipe, total, equal(peers), quiet)
				r.runSteps(total / 10)
				fault(r)
				r.finish()
				// See TestMorePeersFinishSoonerAtTheLoneLoss for the bound.
				if steps := len(r.bowls[0].gains); r.loss() > 1.3*lone.loss() || steps > total {
					t.Errorf("%s, one of %d %s: a loss of %.4f after %d steps, and %.4f alone", recipe, peers, name, r.loss(),
						steps, lone.loss())
				}
			}
		}
	}
}

func TestAPeerThatJoinsDuringTheEndingTakesNoStep(t *testing.T) {
	for _, recipe := range gaining {
		r := newRun(t, recipe, 100, equal(4), late(3))
		r.runSteps(20)
		r.Kill("p2") // so the others wait
		r.runUntil(func() bool { return r.Machine("p0").Lineage().Final })
		r.restart(3, true)
		r.finish()
		r.requireOneModel(0, 1, 3)
		if steps := len(r.bowls[3].gains); steps > 0 || r.agreed("p3").Source != r.agreed("p0").Source {
			t.Errorf("%s: it takes %d steps; %v", recipe, steps, r.effects)
		}
	}
}

func TestAPeerThatReturnsAfterTheEndNamesTheOthers(t *testing.T) {
	for _, recipe := range gaining {
		r := newRun(t, recipe, 300, equal(3))
		r.runSteps(50)
		r.Kill("p2")
		r.wait(60 * consensus.Second)
		r.restart(2, false)
		m := r.Machine("p2")
		r.finish()
		if got := m.Unconfirmed(); !slices.Equal(got, []consensus.Peer{"p0", "p1"}) || r.agreed("p2").Complete {
			t.Errorf("%s: it ends without %v; %v", recipe, got, r.agreed("p2"))
		}
	}
}

func TestPeersAgreeOverLossyLinks(t *testing.T) {
	testkit.Numerical(t)
	for seed := range uint64(*faultSeeds / 2) {
		r := newRun(t, gaining[seed%2], 60, equal(5), onGraph("ring"), eachPeer(func(r *run, i int) {
			r.config.Seed = seed
			r.config.Peers[i].Link.Loss = 0.4
		}))
		r.finish()
		r.requireOneModel()
		if !r.agreed("p0").Complete {
			t.Errorf("seed %d: %v", seed, r.effects)
		}
	}
}

// The slow peer's data pull the model towards 1, and those of the three others towards -1. With equal weights it ends
// at -0.5, and without the slow peer at -1.
func TestTheDataOfASlowPeerStillCount(t *testing.T) {
	testkit.Numerical(t)
	for _, recipe := range gaining {
		r := newRun(t, recipe, 1000, []float64{0.15, 1, 1, 1}, eachPeer(func(r *run, i int) {
			r.bowls[i].centre, r.bowls[i].noise = -1, 1
			r.bowls[0].centre = 1
		}))
		r.finish()
		mean := 0.0
		for _, v := range r.Final("p0") {
			mean += float64(v) / dimension
		}
		if math.Abs(mean+0.5) > 0.2 {
			t.Errorf("%s: the model ends at %.2f", recipe, mean)
		}
	}
}
