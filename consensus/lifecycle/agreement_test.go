package lifecycle_test

import (
	"math"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
)

func TestEveryRecipeEndsWithOneModel(t *testing.T) {
	for _, info := range consensus.Recipes() {
		for _, graph := range []string{"full", "ring"} {
			r := newRun(t, info.Name, 100, []float64{1, 1, 1, 0.5, 1, 1}, onGraph(graph), func(r *run) { r.config.MinPeers = 6 })
			t.Log(info.Name, graph)
			r.finish()
			r.requireOneModel()
			gained := slices.ContainsFunc(r.bowls[0].gains, func(gain float64) bool { return gain > 1 })
			if gained != (consensus.NoGain(r.config.Options) == "") {
				t.Errorf("%s on %s: gains %.1f", info.Name, graph, r.bowls[0].gains)
			}
		}
	}
}

func TestAMuchSlowerPeerDelaysNoOther(t *testing.T) {
	for _, recipe := range gaining {
		for _, speeds := range [][]float64{{1, 0.02}, {1, 1, 0.005}} {
			without, with := newRun(t, recipe, 2000, speeds[:len(speeds)-1]), newRun(t, recipe, 2000, speeds)
			a, b := without.finish(), with.finish()
			with.requireOneModel()
			if b < 0.95*a {
				t.Errorf("%s %v: %.2f times sooner, and %.2f without the slow peer", recipe, speeds, b, a)
			}
		}
	}
}

func TestSlowLinksEndWithOneModel(t *testing.T) {
	for _, recipe := range gaining {
		r := newRun(t, recipe, 2000, equal(4), onGraph("ring"), func(r *run) {
			for i := range r.config.Peers {
				r.config.Peers[i].Link.Rate, r.config.Peers[i].Link.Latency = 1000, consensus.Second/4
			}
		})
		r.finish()
		r.requireOneModel()
	}
}

// runUntil advances in small steps until a condition is met.
func (r *run) runUntil(met func() bool) {
	r.t.Helper()
	for start := r.Now(); !met(); {
		if r.Run(r.Now().Add(stepTime / 100)); r.Now().Sub(start) > 1000*consensus.Second {
			r.t.Fatal("the condition is never met")
		}
	}
}

func (r *run) done(peer consensus.Peer) bool {
	s, _ := r.Machine(peer).Job()
	return s.Done()
}

// agreed returns a peer's Agreed, which is zero if it had none.
func (r *run) agreed(peer consensus.Peer) (last consensus.Agreed) {
	for _, effect := range r.effects[peer] {
		if a, ok := effect.(consensus.Agreed); ok {
			last = a
		}
	}
	return last
}

func TestAPeerThatIsBehindTakesTheFinalModel(t *testing.T) {
	for _, recipe := range gaining {
		r := newRun(t, recipe, 600, equal(3), func(r *run) { r.config.Silence = 1000 * consensus.Second })
		r.runSteps(5)
		r.Side("p0", 1) // its links stay up, and deliver nothing
		r.Slow("p0", 4)
		r.runUntil(func() bool { return r.done("p1") })
		r.Side("p0", 0)
		r.finish()
		if r.requireOneModel(); r.agreed("p0").Source == "p0" || !r.agreed("p0").Complete {
			t.Errorf("%s: %v", recipe, r.agreed("p0"))
		}
	}
}

// At a constant rate, each estimate drifts towards its peer's own data between two exchanges.
func TestASlowerPeerThatExchangesRarelyIsInTheFinalAverage(t *testing.T) {
	for _, steps := range []int{16, 32, 64} {
		r := newRun(t, "trickle", 1000, []float64{0.5, 1}, func(r *run) {
			r.config.MinPeers, r.config.Options.LocalSteps = 2, steps
			for i, b := range r.bowls {
				b.total, b.peak, b.noise, b.centre = 1e9, 0.01, 1, float32(2*i-1)
			}
		})
		r.finish()
		if r.requireOneModel(); math.Sqrt(r.loss()) > 0.12 {
			t.Errorf("blocks of %d steps: the model is %.3f from the optimum; %v", steps, math.Sqrt(r.loss()), r.agreed("p1"))
		}
	}
}

// TestAPeerDiesDuringTheEnding kills the peer whose model the others would take, at every stage of the ending.
func TestAPeerDiesDuringTheEnding(t *testing.T) {
	for _, recipe := range gaining {
		for delay := 0.0; delay < 4; delay += 0.25 {
			r := newRun(t, recipe, 60, equal(5), onGraph("exponential"), func(r *run) {
				for i := range r.config.Peers {
					r.config.Peers[i].Link.Latency = stepTime / 2
				}
			})
			r.runUntil(func() bool { return r.done("p0") })
			r.Run(r.Now().Add(stepTime.Times(delay)))
			r.Kill("p0")
			t.Logf("%s, %v steps after the end", recipe, delay)
			r.finish()
			r.requireOneModel(1, 2, 3, 4)
		}
	}
}

func TestAnInterruptEndsTheAgreement(t *testing.T) {
	for _, recipe := range gaining {
		r := newRun(t, recipe, 100, equal(2), func(r *run) { r.config.Peers[1].Limits.Steps = 0 })
		r.Turn("p1", liar(func(p *consensus.Progress) { p.Total, p.Stage = 100, protocol.StageAveraging }))
		r.runUntil(func() bool { return r.done("p0") })
		r.Run(r.Now().Add(20 * consensus.Second))
		if r.Machine("p0") == nil {
			t.Fatalf("%s: p0 does not wait for its neighbour", recipe)
		}
		r.Leave("p0")
		r.Run(r.Now().Add(consensus.Second))
		if r.Final("p0") == nil || r.agreed("p0").Complete {
			t.Errorf("%s: %v", recipe, r.agreed("p0"))
		}
	}
}

func TestTheWaitForANeighbourThatNeverEndsIsBounded(t *testing.T) {
	for _, recipe := range gaining {
		r := newRun(t, recipe, 100, equal(3), func(r *run) { r.config.Peers[2].Limits.Steps = 0 })
		r.Turn("p2", liar(func(p *consensus.Progress) { p.Total = 100 }))
		r.runUntil(func() bool { return r.done("p0") })
		m := r.Machine("p0")
		r.wait(20 * consensus.Second)
		awaited := m.Awaited()
		r.wait(22 * consensus.Second) // 10 s for its final estimate, 30 s for its confirmation
		r.requireOneModel(0, 1)
		if want := []consensus.Peer{"p2"}; !slices.Equal(awaited, want) || !slices.Equal(m.Unconfirmed(), want) {
			t.Errorf("%s: p0 waits for %v, and ends without %v", recipe, awaited, m.Unconfirmed())
		}
	}
}

func TestANeighbourWithAnotherTotalGetsTheFinalEstimate(t *testing.T) {
	arrived := false
	r := newRun(t, "auto", 300, equal(2), func(r *run) {
		r.config.FrameBytes = 4 * dimension
		r.config.Peers[1].Limits.Steps, r.config.Peers[1].Link.Rate = 100, 80e3
		r.config.Observe = func(at consensus.Time, self consensus.Peer, ev consensus.Event, effects []consensus.Effect) {
			received, _ := ev.(consensus.Received)
			if e, ok := received.Message.(consensus.Estimate); ok && e.Final() && self == "p0" {
				arrived = true
			}
			r.observe(at, self, ev, effects)
		}
	})
	if r.finish(); !arrived {
		t.Error("p1 has ended without sending its final estimate")
	}
}

// poison replaces the parameters in final estimates and parts by huge values.
func poison(message consensus.Message) consensus.Message {
	if e, ok := message.(consensus.Estimate); ok && e.Final() {
		e.Params = slices.Repeat([]float32{1e30}, len(e.Params))
		return e
	}
	if f, _ := message.(consensus.Fragment); f.Kind == protocol.FragmentPart {
		f.Data = slices.Repeat([]byte{0x71}, len(f.Data))
		return f
	}
	return message
}

func TestARefusedEstimateIsNoContribution(t *testing.T) {
	r := newRun(t, "auto", 100, equal(3))
	m := r.Machine("p1")
	r.Turn("p0", forger(poison))
	r.finish()
	if got := m.Final().Contributors; !slices.Equal(got, []consensus.Peer{"p1", "p2"}) {
		t.Errorf("the contributors are %v", got)
	}
}

func TestAnAwaitedPeerThatStatesAnotherTotalNeedNotConfirm(t *testing.T) {
	r := newRun(t, "auto", 100, equal(2), func(r *run) { r.config.Peers[1].Limits.Steps = 2000 })
	r.Turn("p1", liar(func(p *consensus.Progress) {
		if r.Now() < consensus.Time(20*consensus.Second) {
			p.Total = 100
		}
	}))
	r.wait(25 * consensus.Second)
	if !r.agreed("p0").Complete {
		t.Error(r.effects["p0"])
	}
}

func TestAnExplodedFinalModelIsNotAdopted(t *testing.T) {
	for _, recipe := range gaining {
		r := newRun(t, recipe, 300, equal(2))
		r.Turn("p0", forger(poison))
		r.finish()
		for _, v := range r.Final("p1") {
			if !(math.Abs(float64(v)) < 100) {
				t.Fatalf("%s: a parameter of %v", recipe, v)
			}
		}
	}
}

// Under a robust rule no peer copies the model of a single neighbour. On a complete graph their averages are equal.
func TestARobustRuleCopiesNoModel(t *testing.T) {
	r := newRun(t, "auto", 200, equal(5), func(r *run) { r.config.Options.Robust = consensus.NNA })
	r.finish()
	if r.requireOneModel(); r.agreed("p1") != (consensus.Agreed{}) {
		t.Errorf("%v", r.agreed("p1"))
	}
}

func TestAScriptThatEndsEarlyLeavesTheOthersTraining(t *testing.T) {
	for _, recipe := range gaining {
		r := newRun(t, recipe, 1000, equal(3))
		r.runSteps(100)
		r.Finish("p0")
		r.finish()
		r.requireOneModel(1, 2)
		if early := r.status["p0"]; early.Done() || r.Final("p0") == nil || !r.status["p1"].Done() {
			t.Errorf("%s: %+v and %+v", recipe, early, r.status["p1"])
		}
	}
}

// A slow script ends its loop when its next step would pass the total, although the fast peers have steps left.
func TestASlowScriptThatConcludesWaitsForTheFinalModel(t *testing.T) {
	for _, recipe := range gaining {
		r := newRun(t, recipe, 1000, []float64{0.05, 1, 1})
		steps := func() int { return len(r.bowls[0].positions) }
		r.runUntil(func() bool { return r.Machine("p0").Position() > 1000-2*40 })
		before := steps()
		r.Finish("p0")
		r.finish()
		r.requireOneModel()
		if last := r.bowls[1].positions; steps() > before+1 || last[len(last)-1] < 995 || !r.status["p0"].Done() {
			t.Errorf("%s: the fast peer's last step is at %.0f; %+v", recipe, last[len(last)-1], r.status["p0"])
		}
	}
}
