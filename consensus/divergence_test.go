package consensus

import (
	"math"
	"strings"
	"testing"

	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/vec"
)

// Under every recipe, an invalid estimate is never mixed, its sender is expelled, and training continues.
func TestInvalidEstimatesAreNeverMixed(t *testing.T) {
	testkit.Numerical(t)
	nan := float32(math.NaN())
	for name, o := range variants() {
		for _, bad := range [][]float32{{nan, 0}, {1, float32(math.Inf(-1))}, {1e9, 1}} {
			w := newNetwork(t, ring(6, 2), o, nil)
			w.step = jitter(3, map[Peer]float64{"d": 3})
			expelled := 0
			w.check = func(p Peer, m *Machine, _ Event, effects []Effect) {
				for _, e := range effects {
					if _, ok := e.(Expel); ok {
						expelled++
					}
				}
				if x := m.Params()[0]; !(x > -10 && x < 10) {
					t.Fatalf("%s: peer %s is at %v after %v", name, p, x, bad)
				}
			}
			w.run(10_000)
			for _, to := range []Peer{"b", "c"} {
				w.at(w.now+1, to, Received{From: "a", Message: Estimate{
					Seq: 1 << 40, Round: w.peers[to].Round(), Degree: 4, Params: bad, Extra: bad, Weight: 0.5,
				}})
			}
			w.run(20_000)
			before := w.peers["b"].Round()
			w.run(60_000)
			if expelled != 2 || w.peers["b"].Round() < before+5 {
				t.Errorf("%s, %v: expelled %d times; %d rounds afterwards", name, bad, expelled, w.peers["b"].Round()-before)
			}
		}
	}
}

// Huge weights must not make the receiver's parameters overflow, which would get the receiver expelled.
func TestHugeWeightsDoNotOverflow(t *testing.T) {
	t.Parallel()
	for name, o := range variants() {
		w := newNetwork(t, ring(4, 1), o, nil)
		w.run(5_500)
		w.check = func(p Peer, m *Machine, ev Event, effects []Effect) {
			for _, e := range effects {
				if out, ok := e.(Expel); ok {
					t.Fatalf("%s: peer %s does %v", name, p, out)
				}
			}
			if !vec.Finite(m.Params()) {
				t.Fatalf("%s: peer %s is at %v after %v", name, p, m.Params(), ev)
			}
		}
		base := savedLedger(w.peers["a"].State(), "b").From // of sgp and gt
		for i := range uint64(30) {
			w.at(w.now+Time(i)*700, "a", Received{From: "b", Message: Estimate{
				Round: w.peers["b"].Round() + i, Seq: w.peers["b"].engine.Seq() + i + 1,
				Base: base, Answer: w.peers["a"].engine.Seq(), Degree: 2,
				Weight: math.MaxFloat64 / float64(30-i), Params: []float32{1, 2}, Extra: []float32{50, 50},
			}})
		}
		w.run(60_000)
	}
}

func diverging(t *testing.T) *Machine {
	t.Helper()
	m, err := New(Config{
		Self: "a", Members: peerNames(3), Graph: ring(3, 1), Params: []float32{1}, Options: Options{Recipe: "quorum"},
		Connected: []Peer{"b", "c"},
	})
	if err != nil {
		t.Fatal(err)
	}
	m.Step(0, Wake{})
	m.Step(5, Received{From: "b", Message: Estimate{Seq: 1, Degree: 2, Params: []float32{4}}})
	return m
}

func lines(effects []Effect) string {
	var all []string
	for _, e := range effects {
		all = append(all, e.String())
	}
	return strings.Join(all, "; ") + ";"
}

// A diverged block is retried from the neighbours' average. The third failure stops the peer.
func TestDivergedBlocksAreTriedAgain(t *testing.T) {
	m := diverging(t)
	for i, done := range []Trained{
		{Params: []float32{2}, Loss: float32(math.NaN())},
		{Params: []float32{float32(math.Inf(1))}},
		{Params: []float32{1e5}},
	} {
		done.Block, done.Steps = uint64(i+1), 1
		got := lines(m.Step(Time(10+i), done))
		for _, want := range [][]string{
			{`what="loss is NaN" tries=2`, "train block=2 steps=1 params=[2.5]"},
			{`what="a parameter is not finite" tries=1`, "train block=3"},
			{`what="a parameter grew from 1 to 1e+05";`},
		}[i] {
			if !strings.Contains(got, want) {
				t.Errorf("block %d: %s, want %s", i+1, got, want)
			}
		}
		if strings.Contains(got, "send") || m.Steps() != 0 {
			t.Errorf("block %d: something was published: %s", i+1, got)
		}
	}
	if m.Wake() != Never {
		t.Error("a stopped peer requests a Wake")
	}
}

// Failures expire after health.FailureWindow healthy blocks.
func TestFailuresExpire(t *testing.T) {
	m := diverging(t)
	now, block := Time(10), uint64(0)
	step := func(loss float32) string {
		now, block = now+10, block+1
		effects := lines(m.Step(now, Trained{Block: block, Params: []float32{1}, Steps: 1, Loss: loss}))
		m.Step(now+1, Received{From: "b", Message: Estimate{Seq: block + 1, Degree: 2, Params: []float32{1}}})
		return effects
	}
	nan := float32(math.NaN())
	for round, good := range []int{1, health.FailureWindow, 1} {
		if effects := step(nan); !strings.Contains(effects, []string{"tries=2", "tries=1", "tries=2"}[round]) {
			t.Errorf("failure %d: %s", round+1, effects)
		}
		for range good {
			step(0)
		}
	}
}
