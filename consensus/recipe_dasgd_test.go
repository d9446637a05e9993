package consensus

import (
	"math"
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/internal/test/property"
)

// With equal speeds and a delay of one block, x' = W x + D. Without training that gives the powers of W one block
// late, because the initial estimates are published after the first block.
func TestDaSGDIsOneBlockLate(t *testing.T) {
	property.Check(t, func(r *rapid.T) {
		n, root := rapid.IntRange(2, 9).Draw(r, "peers"), rapid.Uint64().Draw(r, "seed")
		g := randomGraph(root, n)
		w := newNetwork(t, g, Options{Recipe: "dasgd"}, spread)
		w.latency = delays(root, 990) // messages take up to a whole block
		byRound := map[Peer][][]float32{}
		w.check = func(p Peer, m *Machine, _ Event, _ []Effect) {
			if uint64(len(byRound[p])) == m.Round() {
				byRound[p] = append(byRound[p], m.Params())
			}
		}
		w.run(11_000)
		want := powers(g, 10)
		for i, p := range w.names {
			for k := range want {
				for d := range 2 {
					if got := float64(byRound[p][k+1][d]); math.Abs(got-want[k][i][d]) > 1e-4 {
						r.Fatalf("%s in round %d: %v, want %v", p, k+1, got, want[k][i][d])
					}
				}
			}
		}
	})
}

// The merge keeps the whole update and is relative to the block's start: x + D + gamma sum w (rep - x).
func TestDaSGDKeepsTheBlocksUpdate(t *testing.T) {
	for gamma, want := range map[float64]float32{0: 2 + 5 + 3*0.5, 1: 2 + 5 + 3*0.5, 0.5: 2 + 5 + 3*0.25} {
		m, err := New(Config{
			Self: "a", Members: peerNames(2), Graph: ring(2, 1), Params: []float32{2},
			Options: Options{Recipe: "dasgd", Gamma: gamma}, Connected: []Peer{"b"},
		})
		if err != nil {
			t.Fatal(err)
		}
		m.Step(0, Wake{})
		m.Step(500, Received{From: "b", Message: Estimate{Seq: 1, Degree: 1, StepTime: 1000, Params: []float32{5}}})
		effects := m.Step(1000, Trained{Block: 1, Params: []float32{2 + 5}, Steps: 1})
		if m.Params()[0] != want {
			t.Errorf("gamma %v: %v, want %v", gamma, m.Params(), want)
		}
		if to := sends(effects, 1); len(to) != 1 || m.engine.Last().Params[0] != want || m.engine.Last().Round != 0 {
			t.Errorf("gamma %v: sent to %v: %v", gamma, to, m.engine.Last())
		}
	}
}

// Communication overlaps training. With a latency of almost a block, dasgd closes about twice the rounds of dpsgd.
func TestDaSGDHidesLatency(t *testing.T) {
	run := func(recipe string) (rounds uint64, gap float64) {
		w := newNetwork(t, ring(6, 1), Options{Recipe: recipe}, spread)
		w.latency = func(Peer, Peer) Duration { return 900 }
		points := map[Peer][]float32{}
		for i, p := range w.names {
			points[p] = []float32{float32(4 * i), 10} // the optimum of all is 10
		}
		w.learn = towards(0.05, points)
		w.run(50_000)
		return w.peers["a"].Round(), math.Abs(mean(w)[0]-10) + math.Abs(mean(w)[1]-10)
	}
	late, lateGap := run("dasgd")
	lockstep, lockstepGap := run("dpsgd")
	if late < 49 || lockstep > 27 {
		t.Errorf("%d rounds by dasgd, %d by dpsgd", late, lockstep)
	}
	if lateGap > lockstepGap/2 {
		t.Errorf("after 50 blocks dasgd is %.3f from the optimum, dpsgd %.3f", lateGap, lockstepGap)
	}
}

func TestDaSGDKeepsSlowPeersData(t *testing.T) {
	if got := settledMean(t, Options{Recipe: "dasgd"}, 4); math.Abs(got-1) > 0.1 {
		t.Errorf("the average estimate settles at %.3f, the optimum is 1", got)
	}
}

// However many blocks a message takes, the mean moves by one update a block and one exchange is in flight.
func TestDaSGDDelayFollowsTheLatency(t *testing.T) {
	for _, delay := range []uint64{1, 2, 5} {
		w := newNetwork(t, ring(6, 1), Options{Recipe: "dasgd"}, spread)
		w.latency = func(Peer, Peer) Duration { return Duration(1000*delay - 100) }
		w.learn = func(_ Peer, x []float32, _ int) { x[0]++ }
		start := mean(w)[0]
		w.run(100_500)
		if moved, sent := mean(w)[0]-start, w.peers["a"].engine.Seq(); math.Abs(moved-100) > 0.01 || sent != 100/delay {
			t.Errorf("delay %d: 100 blocks moved the mean by %.2f with %d publishes", delay, moved, sent)
		}
	}
}

func TestDaSGDRestoresAnExchangeInFlight(t *testing.T) {
	c := Config{
		Self: "a", Members: peerNames(2), Graph: ring(2, 1), Params: []float32{0},
		Options: Options{Recipe: "dasgd"}, Connected: []Peer{"b"},
	}
	m, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	m.Step(0, Wake{})
	m.Step(1000, Trained{Block: 1, Params: []float32{1}, Steps: 1})
	m.Step(2000, Trained{Block: 2, Params: []float32{2}, Steps: 1})
	if m, err = Restore(c, m.State()); err != nil {
		t.Fatal(err)
	}
	m.Step(2000, Wake{})
	m.Step(2500, Received{From: "b", Message: Estimate{Seq: 1, Degree: 1, StepTime: 1000, Params: []float32{5}}})
	m.Step(3000, Trained{Block: 3, Params: []float32{3}, Steps: 1})
	if got, want := float64(m.Params()[0]), 3+0.7*0.5*(5-1); math.Abs(got-want) > 1e-6 {
		t.Errorf("merged to %v, want %v", got, want)
	}
}
