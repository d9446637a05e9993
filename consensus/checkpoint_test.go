package consensus

import (
	"encoding/json"
	"math"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/internal/test/property"
	"github.com/starling-ml/starling/internal/test/testkit"
)

// reload encodes and decodes a state as a checkpoint does.
func reload(t testing.TB, s State) State {
	t.Helper()
	text, err := json.Marshal(s)
	if err != nil {
		t.Fatal(err)
	}
	var back State
	if err := json.Unmarshal(text, &back); err != nil {
		t.Fatal(err)
	}
	back.Vectors = s.Vectors
	return back
}

// A restored machine returns the same effects as the original for the same events.
func TestRestoredMachineContinuesIdentically(t *testing.T) {
	testkit.Numerical(t)
	all := variants()
	all["quorum-momentum"] = Options{Recipe: "quorum", Momentum: 0.5}
	for name, o := range all {
		if o.Coded() { // see TestRestoredCodedPeerRepeatsItsRound
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			property.Check(t, func(r *rapid.T) { continues(t, r, o) })
		})
	}
}

func continues(t *testing.T, r *rapid.T, o Options) {
	n, root := rapid.IntRange(1, 7).Draw(r, "peers"), rapid.Uint64().Draw(r, "seed")
	self := peerNames(n)[rapid.IntRange(0, n-1).Draw(r, "peer")]
	configs := map[Peer]Config{}
	w := newNetwork(t, randomGraph(root, n), o, func(i int, c *Config) {
		spread(i, c)
		c.SaveEvery = 4000
		configs[c.Self] = *c
	})
	w.step = jitter(root, map[Peer]float64{"b": rapid.Float64Range(0.5, 6).Draw(r, "slow")})
	w.latency = delays(root, 300)
	w.learn = towards(0.2, map[Peer][]float32{"a": {5, 5}, "b": {-5, 1}})
	var resumed *Machine
	var behind Time // offset of the restored machine's clock
	w.check = func(p Peer, m *Machine, ev Event, effects []Effect) {
		if p != self {
			return
		}
		if resumed != nil {
			compareSteps(r, resumed, w.now-behind, ev, effects)
		}
		if _, ok := saveOf(effects); ok {
			restored, err := Restore(configs[self], reload(t, m.State()))
			if err != nil {
				r.Fatal(err)
			}
			resumed, behind = restored, w.now
			start := resumed.Step(0, Wake{})
			if got, want := start[len(start)-1].String(), effects[len(effects)-1].String(); got != want {
				r.Fatalf("restored machine starts with %s, want %s", got, want)
			}
		}
	}
	w.run(40_000)
	if resumed == nil {
		r.Fatal("nothing was saved in 40 blocks")
	}
}

func saveOf(effects []Effect) (Save, bool) {
	for _, e := range effects {
		if s, ok := e.(Save); ok {
			return s, true
		}
	}
	return Save{}, false
}

func compareSteps(r *rapid.T, resumed *Machine, now Time, ev Event, effects []Effect) {
	var want, got []string
	for _, e := range effects {
		want = append(want, e.String())
	}
	for _, e := range resumed.Step(now, ev) {
		got = append(got, e.String())
	}
	if a, b := strings.Join(got, "\n"), strings.Join(want, "\n"); a != b {
		r.Fatalf("after %s the restored machine does\n%s\nthe original did\n%s", ev, a, b)
	}
}

func TestRestoreRefusesAnotherModel(t *testing.T) {
	w := newNetwork(t, ring(2, 1), Options{Recipe: "quorum"}, nil)
	s := w.peers["a"].State()
	c := w.configs["a"]
	c.Params = []float32{1, 2, 3}
	if _, err := Restore(c, s); err == nil || !strings.Contains(err.Error(), "2 parameters, the model has 3") {
		t.Errorf("got %v", err)
	}
	c.Options.Recipe = "none"
	c.Params = []float32{1, 2}
	if _, err := Restore(c, s); err == nil {
		t.Error("an unknown recipe was restored")
	}
}

func TestRestoreNeedsOnlyTheEstimate(t *testing.T) {
	testkit.Numerical(t)
	for name, o := range variants() {
		w := newNetwork(t, ring(5, 1), o, spread)
		w.step = jitter(1, map[Peer]float64{"b": 5})
		w.run(20_000)
		s := reload(t, w.peers["b"].State())
		s.Vectors = map[string][]float32{"estimate": s.Vectors["estimate"]}
		c := w.configs["b"]
		c.Connected = nil
		restored, err := Restore(c, s)
		if err != nil {
			t.Fatal(err)
		}
		w.kill("b", 10)
		w.run(25_000)
		w.dead["b"] = false
		w.peers["b"] = restored
		w.at(w.now, "b", Wake{})
		for _, n := range w.neighbours("b") {
			w.at(w.now+5, n, Joined{Peer: "b"})
			w.at(w.now+7, "b", Joined{Peer: n})
		}
		before := restored.Round()
		w.run(120_000)
		if restored.Round() < before+5 {
			t.Errorf("%s: restored in round %d, now in %d", name, before, restored.Round())
		}
		for _, f := range restored.Params() {
			if math.IsNaN(float64(f)) {
				t.Errorf("%s: %v", name, restored.Params())
			}
		}
	}
}

// A checkpoint may lack any optional vector, even one of a send that is still unresolved.
func TestRestoreWithOneVectorMissing(t *testing.T) {
	for name, o := range variants() {
		w := newNetwork(t, ring(2, 1), o, func(_ int, c *Config) { c.Params = []float32{1} })
		w.run(3500)
		w.lose = func(Peer, Peer) bool { return true }
		w.run(6500)
		for missing := range w.peers["a"].State().Vectors {
			if missing == "estimate" {
				continue
			}
			s := w.peers["a"].State()
			delete(s.Vectors, missing)
			m, err := Restore(w.configs["a"], s)
			if err != nil {
				t.Fatal(err)
			}
			m.Step(0, Wake{})
			if to := sends(m.Step(Time(Second), Wake{}), 0); to != nil {
				t.Errorf("%s without %s: sent an empty estimate to %v", name, missing, to)
			}
			m.Step(Time(Second), Left{Peer: "b"})
			if x := m.Params()[0]; !(x > 0.999 && x < 1.001) {
				t.Errorf("%s without %s: the estimate moved from 1 to %v", name, missing, x)
			}
		}
	}
}

func TestCheckpointUsesTheVerticesOfItsEpoch(t *testing.T) {
	m := newNetwork(t, ring(3, 1), Options{Recipe: "barrier"}, nil).peers["a"]
	m.Step(0, Received{From: "b", Message: Done{Round: 4, Peer: "b"}})
	m.Step(0, Rewired{Epoch: 1, Members: []Peer{"a", "c", "b"}, Graph: ring(3, 1)})
	if got, want := m.State().Done, []uint64{0, 0, 5}; !slices.Equal(got, want) {
		t.Errorf("finished rounds by vertex: %v, want %v", got, want)
	}
}
