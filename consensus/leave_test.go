package consensus

import (
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/consensus/internal/ledger"
	"github.com/starling-ml/starling/internal/test/property"
	"github.com/starling-ml/starling/topology"
)

// departure runs a network in which a random peer leaves and later closes its links.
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

// eachLive calls f with every live peer and the sum of its deltas in transit.
func (w *network) eachLive(f func(m *Machine, transit ledger.Delta)) {
	for _, p := range w.names {
		m := w.peers[p]
		if w.dead[p] {
			continue
		}
		var transit ledger.Delta
		for _, n := range m.engine.Neighbours() {
			if n.Live {
				transit.Add(w.inTransit(p, n.Name))
			}
		}
		f(m, transit)
	}
}

// Push-sum loses no mass when a peer leaves, even with messages in transit.
func TestLeavingConservesMass(t *testing.T) {
	property.Check(t, func(r *rapid.T) {
		w := departure(r, t, Options{Recipe: "sgp"})
		total := 0.0
		w.eachLive(func(m *Machine, transit ledger.Delta) { total += m.State().Mass + transit.Weight })
		if want := float64(len(w.names)); math.Abs(total-want) > 1e-6 {
			r.Fatalf("the mass is %v of %v", total, want)
		}
	})
}

// A fast peer halves its mass with every block until its slow neighbour answers. What it hands over is then too small
// a change of the running sum to be mixed, and no later estimate adds to it.
func TestLeavingHandsOverATinyMass(t *testing.T) {
	w := newNetwork(t, ring(2, 1), Options{Recipe: "sgp"}, spread)
	w.step = jitter(1, map[Peer]float64{"b": 100})
	w.run(14_000)
	if left := w.peers["a"].State().Mass; left <= 0 || left > 1e-3 {
		t.Fatalf("a has the mass %v, want a tiny one", left)
	}
	w.feed("a", Leaving{})
	w.run(15_000)
	if got := w.peers["b"].State().Mass; math.Abs(got-2) > 1e-12 {
		t.Errorf("b has the mass %v, want 2", got)
	}
}

// After a peer leaves, the trackers sum to the updates of the remaining peers, without a new generation.
func TestLeavingKeepsTheTrackingInvariant(t *testing.T) {
	property.Check(t, func(r *rapid.T) {
		w := departure(r, t, Options{Recipe: "gt", RunningSums: true})
		tracked, updates := 0.0, 0.0
		w.eachLive(func(m *Machine, transit ledger.Delta) {
			s := m.State()
			if s.Restart != 0 {
				r.Fatalf("%s is in generation %d", m.engine.Self(), s.Restart)
			}
			tracked += first(s.Vectors["tracker"]) + first(transit.Vector)
			updates += first(s.Vectors["moved"])
		})
		if math.Abs(tracked-updates) > 1e-3 {
			r.Fatalf("trackers sum to %v, updates to %v", tracked, updates)
		}
	})
}

// After Leaving, a machine starts no block and ignores all events.
func TestLeavingStopsTheMachine(t *testing.T) {
	for name, o := range variants() {
		w := newNetwork(t, ring(4, 1), o, spread)
		w.run(20_000)
		m := w.peers["b"]
		for _, e := range m.Step(w.now, Leaving{}) {
			if _, trains := e.(Train); trains {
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
			t.Errorf("%s: requests a Wake", name)
		}
	}
}

func TestFinalAverage(t *testing.T) {
	plain := Options{Recipe: "dpsgd"}
	robust := Options{Recipe: "dpsgd", Robust: NNA, Attackers: 1}
	type finals = map[Peer][]float32
	for _, c := range []struct {
		name       string
		options    Options
		finals     finals
		want       float32
		neighbours int
	}{
		{"alone", plain, nil, 1, 0},
		{"mean", plain, finals{"b": {2}, "c": {3}, "d": {-50}}, -11, 3},
		{"invalid", plain, finals{"b": {2}, "c": {1e9}, "d": {float32(math.NaN())}, "e": {1, 2}, "f": nil}, 1.5, 1},
		{"trimmed", robust, finals{"b": {2}, "c": {3}, "d": {-50}}, 1.5, 3},
		{"too few to trim", robust, finals{"b": {2}, "d": {-50}}, 1, 0},
	} {
		own := []float32{1}
		m, err := New(Config{Self: "a", Members: []Peer{"a"}, Graph: topology.New(1), Params: own, Options: c.options})
		if err != nil {
			t.Fatal(err)
		}
		if x, n := m.FinalAverage(own, c.finals); !slices.Equal(x, []float32{c.want}) || n != c.neighbours {
			t.Errorf("%s: got %v of %d neighbours, want %v of %d", c.name, x, n, c.want, c.neighbours)
		}
	}
}
