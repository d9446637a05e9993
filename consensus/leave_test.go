package consensus

import (
	"math"
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/consensus/internal/ledger"
)

// departure is a network in which one peer leaves at some moment, and is gone a while later.
func departure(r *rapid.T, t *testing.T, o Options) *network {
	n, root := rapid.IntRange(3, 7).Draw(r, "peers"), rapid.Uint64().Draw(r, "seed")
	w := newNetwork(t, randomGraph(root, n), o, spread)
	w.step, w.latency = jitter(root, map[Peer]float64{"b": 3}), delays(root, 900)
	w.learn = towards(0.1, map[Peer][]float32{"a": {1, 1}})
	who, at := w.names[rapid.IntRange(0, n-1).Draw(r, "who")], Time(rapid.IntRange(5_000, 40_000).Draw(r, "leaves"))
	w.call(at, func() { w.feed(who, Leaving{}) })
	w.call(at+10_000, func() {
		w.dead[who] = true
		for _, p := range w.names {
			if p != who && w.peers[p].engine.Neighbour(who) != nil {
				w.feed(p, Left{Peer: who})
			}
		}
	})
	w.run(80_000)
	return w
}

// among calls f with every living peer and what it has given to its neighbours that they have not counted.
func (w *network) among(f func(m *Machine, way ledger.Delta)) {
	for _, p := range w.names {
		m := w.peers[p]
		if w.dead[p] {
			continue
		}
		var way ledger.Delta
		for _, n := range m.engine.Neighbours() {
			if n.Live {
				way.Add(w.inTransit(p, n.Name))
			}
		}
		f(m, way)
	}
}

// A peer of push-sum that leaves takes no mass with it, whatever is on its way to and from it.
func TestWhoLeavesTakesNoMass(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		w := departure(r, t, Options{Recipe: "sgp"})
		total := 0.0
		w.among(func(m *Machine, way ledger.Delta) { total += m.State().Mass + way.Weight })
		if want := float64(len(w.names)); math.Abs(total-want) > 1e-6 {
			r.Fatalf("the mass is %v of %v", total, want)
		}
	})
}

// One that tracks leaves the others with the sum of their own pulls, so that nobody has to begin anew.
func TestWhoLeavesTakesItsPullAlone(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		w := departure(r, t, Options{Recipe: "gt", RunningSums: true})
		tracked, pulls := 0.0, 0.0
		w.among(func(m *Machine, way ledger.Delta) {
			s := m.State()
			if s.Restart != 0 {
				r.Fatalf("%s is in generation %d", m.engine.Self(), s.Restart)
			}
			tracked += first(s.Vectors["tracker"]) + first(way.Vector)
			pulls += first(s.Vectors["moved"])
		})
		if math.Abs(tracked-pulls) > 1e-3 {
			r.Fatalf("trackers add up to %v, pulls to %v", tracked, pulls)
		}
	})
}

// After a goodbye a machine asks for nothing and takes nothing.
func TestNothingFollowsAGoodbye(t *testing.T) {
	for name, o := range every() {
		w := newNetwork(t, ring(4, 1), o, spread)
		w.run(20_000)
		m := w.peers["b"]
		for _, e := range m.Step(w.now, Leaving{}) {
			if _, asks := e.(Train); asks {
				t.Errorf("%s: %s", name, e)
			}
		}
		done := Trained{Block: m.engine.Block().Number, Params: []float32{1, 2}}
		for _, ev := range []Event{Wake{}, Joined{Peer: "a"}, done, Leaving{}} {
			if got := m.Step(w.now, ev); len(got) != 1 || got[0] != (Ignored{Reason: ReasonGone}) {
				t.Errorf("%s: %s is answered by %v", name, ev, got)
			}
		}
		if m.Wake() != Never {
			t.Errorf("%s: wants to be woken", name)
		}
	}
}
