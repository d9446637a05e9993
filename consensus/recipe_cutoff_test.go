package consensus

import (
	"math"
	"testing"

	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/internal/test/testkit"
)

// With occasional slow blocks, cutoff has a much higher throughput than dpsgd. Without them it loses none.
func TestCutoffTrainsMore(t *testing.T) {
	steps := func(recipe string, slow bool) (sum uint64) {
		w := newNetwork(t, ring(8, 2), Options{Recipe: recipe}, nil)
		usual := jitter(7, nil)
		w.step = func(p Peer, block uint64) Duration {
			if slow && seed.Derive(7, "slow", string(p), string(rune(block)))%10 == 0 {
				return 10 * usual(p, block)
			}
			return usual(p, block)
		}
		w.run(300_000)
		for _, m := range w.peers {
			sum += m.Steps()
		}
		return sum
	}
	if cutoff, dpsgd := steps("cutoff", true), steps("dpsgd", true); cutoff < 2*dpsgd {
		t.Errorf("with outliers cutoff takes %d steps, dpsgd %d", cutoff, dpsgd)
	}
	if cutoff, dpsgd := steps("cutoff", false), steps("dpsgd", false); cutoff < dpsgd*98/100 {
		t.Errorf("without outliers cutoff takes %d steps, dpsgd %d", cutoff, dpsgd)
	}
}

// A peer that is always slow is mixed but not waited for.
func TestForecastsDoNotWaitForAStraggler(t *testing.T) {
	for _, recipe := range []string{"cutoff", "dbw"} {
		w := newNetwork(t, ring(6, 2), Options{Recipe: recipe}, nil)
		w.step = jitter(2, map[Peer]float64{"b": 10})
		far := map[Peer][]float32{}
		for _, p := range w.names {
			far[p] = []float32{1000, 1000}
		}
		w.learn = towards(0.001, far)
		w.run(300_000)
		for p, m := range w.peers {
			if blocks := m.Round(); p != "b" && blocks < 250 {
				t.Errorf("%s: %s closed %d rounds of 300", recipe, p, blocks)
			}
			if n := m.engine.Neighbour("b"); n != nil && n.Used == 0 {
				t.Errorf("%s: %s never mixed the slow peer", recipe, p)
			}
		}
	}
}

// A peer that was overtaken adds its update to a newer model, unless the options ask for the plain mix.
func TestLatePeerCatchesUp(t *testing.T) {
	for name, c := range map[string]struct {
		o    Options
		seq  uint64
		want float32
	}{
		"on time":  {Options{Recipe: "cutoff"}, 1, 1},
		"late":     {Options{Recipe: "cutoff"}, 2, 8/4 + 1},
		"late dbw": {Options{Recipe: "dbw"}, 2, 8/4 + 1},
		"constant": {Options{Recipe: "cutoff", Weights: Constant}, 2, 1},
		"robust":   {Options{Recipe: "cutoff", Robust: NNA}, 2, 1},
	} {
		m, err := New(Config{
			Self: "a", Members: peerNames(4), Graph: ring(4, 3), Params: []float32{0}, Options: c.o, Connected: peerNames(4)[1:],
		})
		if err != nil {
			t.Fatal(err)
		}
		m.Step(0, Wake{})
		m.Step(500, Received{From: "b", Message: Estimate{Seq: c.seq, Degree: 3, StepTime: 200, Params: []float32{8}}})
		m.Step(1000, Trained{Block: 1, Params: []float32{1}, Steps: 1})
		if got := m.engine.Last().Params[0]; got != c.want {
			t.Errorf("%s: published %v, want %v", name, got, c.want)
		}
	}
}

func TestForecastsDoNotWaitForALoneSlowNeighbour(t *testing.T) {
	for _, recipe := range []string{"cutoff", "dbw"} {
		for quorum, want := range map[int][2]uint64{0: {180, 210}, 1: {35, 45}} {
			w := newNetwork(t, ring(2, 1), Options{Recipe: recipe, Quorum: quorum}, nil)
			w.step = jitter(2, map[Peer]float64{"b": 5})
			w.run(200_000)
			if steps := w.peers["a"].Steps(); steps < want[0] || steps > want[1] {
				t.Errorf("%s, quorum %d: %d steps, want within %v", recipe, quorum, steps, want)
			}
		}
	}
}

// A slow peer's data count at least by its share of the steps, and with constant weights as much as any peer's.
func TestForecastsKeepSlowPeersData(t *testing.T) {
	testkit.Numerical(t)
	for _, recipe := range []string{"cutoff", "dbw"} {
		favoured := settledMean(t, Options{Recipe: recipe}, 4)
		constant := settledMean(t, Options{Recipe: recipe, Weights: Constant}, 4)
		t.Logf("%s settles at %.2f, with constant weights at %.2f", recipe, favoured, constant)
		if favoured < 6*0.25/5.25 || math.Abs(constant-1) > 0.15 {
			t.Errorf("%s is too far from the optimum, 1", recipe)
		}
	}
}
