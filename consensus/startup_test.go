package consensus

import (
	"math"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/internal/engine"
)

// TestNewcomerBeginsWithASnapshot takes what a peer hands on, gives it to a newcomer that meets its neighbours
// soon, late, with a round that nobody has reached, or with parameters that nobody has, and looks whether everybody
// goes on.
func TestNewcomerBeginsWithASnapshot(t *testing.T) {
	for name, o := range every() {
		for _, c := range []struct {
			title string
			round uint64   // added to that of the snapshot
			meets Duration // after which it meets its neighbours
		}{{"soon", 0, 5}, {"late", 0, 20_000}, {"deceived", 1 << 40, 5}, {"poisoned", 0, 20_000}} {
			t.Run(name+"/"+c.title, func(t *testing.T) {
				t.Parallel()
				w := newNetwork(t, ring(6, 1), o, nil)
				w.learn = func(_ Peer, x []float32, steps int) { x[0] += float32(steps) }
				config := w.configs["c"]
				w.kill("c", 10)
				w.run(100_000)
				all := w.peers["e"].Snapshots()
				if len(all) != 3 || all[0].Origin != "e" || all[0].Round == 0 {
					t.Fatalf("e hands on %+v", all)
				}
				all[0].Round += c.round
				if c.title == "poisoned" {
					all[0].Params = []float32{-1e9, 1e9}
				}
				w.dead["c"], config.Connected = false, nil
				m, err := Join(config, all[0])
				if err != nil || !slices.Equal(m.Params(), all[0].Params) || m.Steps() != all[0].Steps {
					t.Fatalf("the newcomer begins at step %d with %v, error %v", m.Steps(), m.Params(), err)
				}
				w.peers["c"] = m
				w.at(w.now, "c", Wake{})
				for _, n := range w.neighbours("c") {
					w.at(w.now+Time(c.meets), n, Joined{Peer: "c"})
					w.at(w.now+Time(c.meets)+2, "c", Joined{Peer: n})
				}
				w.run(w.now + Time(c.meets) + 5000)
				before := map[Peer]uint64{}
				for p, m := range w.peers {
					before[p] = m.Round()
				}
				w.run(w.now + 60_000)
				for p, m := range w.peers {
					if m.Round() < before[p]+5 {
						t.Errorf("%s closed %d rounds in 60 blocks", p, m.Round()-before[p])
					}
				}
				if x := w.peers["c"].Params(); x[0] < 0 {
					t.Errorf("the newcomer is at %v, its neighbour at %v", x, w.peers["d"].Params())
				}
				if mine, theirs := w.peers["c"].Round(), w.peers["d"].Round(); mine > 4*theirs {
					t.Errorf("the newcomer is in round %d, its neighbour in %d", mine, theirs)
				}
			})
		}
	}
}

// A newcomer that hears nobody goes on alone from what it has fetched.
func TestANewcomerIsPatientForAWhile(t *testing.T) {
	w := newNetwork(t, ring(3, 1), Options{Recipe: "quorum"}, nil)
	m, err := Join(w.configs["a"], Snapshot{Round: 7, Steps: 70, Params: []float32{3, 4}})
	if err != nil {
		t.Fatal(err)
	}
	const begun = 50
	for _, c := range []struct {
		at     Time
		trains bool
	}{{begun, false}, {begun + Time(engine.BootstrapTimeout) - 1, false}, {begun + Time(engine.BootstrapTimeout), true}} {
		effects := m.Step(c.at, Wake{})
		if _, trains := effects[0].(Train); trains != c.trains {
			t.Errorf("at %d it answers %v", c.at, effects)
		}
		if !c.trains && m.Wake() != begun+Time(engine.BootstrapTimeout) {
			t.Errorf("at %d it wants to be woken at %d", c.at, m.Wake())
		}
	}
}

func TestASnapshotOfAnotherModelIsRefused(t *testing.T) {
	c := newNetwork(t, ring(3, 1), Options{Recipe: "quorum"}, nil).configs["a"]
	if _, err := Join(c, Snapshot{Params: make([]float32, len(c.Params)+1)}); err == nil {
		t.Error("a snapshot of another length is taken")
	}
}

// afterCrash returns a network that trained on after peer a had crashed, and what exploded, said by its neighbour b.
func afterCrash(t *testing.T, o Options) (*network, Estimate) {
	t.Helper()
	w := newNetwork(t, ring(5, 2), o, nil)
	w.run(20_000)
	w.kill("a", 10)
	w.run(30_000)
	b := w.peers["b"]
	return w, Estimate{Round: b.Round(), Seq: b.engine.Seq(), Degree: 4, Params: []float32{1e9, 1e9}}
}

// One of a newcomer's neighbours sends an estimate that exploded before there is anything to compare it with. It is
// left out of the average that the newcomer begins with, and of every mix after that.
func TestNewcomersKeepNothingThatExploded(t *testing.T) {
	t.Parallel()
	for name, o := range every() {
		w, exploded := afterCrash(t, o)
		m, err := Join(w.configs["a"], Snapshot{Round: 5, Params: []float32{-1e9, 1e9}})
		if err != nil {
			t.Fatal(err)
		}
		w.peers["a"], w.dead["a"] = m, false
		w.check = func(p Peer, m *Machine, ev Event, _ []Effect) {
			if x := m.Params(); !m.engine.Joining() && max(x[0], x[1]) > 1e3 {
				t.Fatalf("%s: peer %s is at %v after %v", name, p, x, ev)
			}
		}
		w.at(w.now, "a", Wake{})
		for _, n := range w.neighbours("a") {
			w.at(w.now+5, "a", Joined{Peer: n})
			w.at(w.now+5, n, Joined{Peer: "a"})
		}
		w.at(w.now+6, "a", Received{From: "b", Message: exploded})
		w.run(60_000)
		if m.engine.Joining() {
			t.Errorf("%s: it is a newcomer still", name)
		}
	}
}

// TestANewcomerLeavesAGuideThatExploded lets the first neighbour of a newcomer say what exploded, and then be silent.
// The others would shut out whoever says the same: the newcomer begins anew as soon as it hears one of them.
func TestANewcomerLeavesAGuideThatExploded(t *testing.T) {
	t.Parallel()
	for name, o := range every() {
		w, exploded := afterCrash(t, o)
		config := w.configs["a"]
		config.Join, config.Connected = true, nil
		m, err := New(config)
		if err != nil {
			t.Fatal(err)
		}
		w.peers["a"], w.dead["a"] = m, false
		w.lose = func(from, to Peer) bool { return from == "b" && to == "a" }
		w.at(w.now, "a", Wake{})
		w.at(w.now+5, "a", Joined{Peer: "b"})
		w.at(w.now+6, "a", Received{From: "b", Message: exploded})
		w.run(w.now + 5000)
		if m.Params()[0] < 1e8 { // recipes of pairs take nobody's word
			continue
		}
		for _, n := range []Peer{"c", "d", "e"} {
			w.at(w.now+5, "a", Joined{Peer: n})
			w.at(w.now+5, n, Joined{Peer: "a"})
		}
		for _, blocks := range []Time{3, 60} {
			w.run(w.now + blocks*1000)
			for p, m := range w.peers {
				if x := m.Params(); max(x[0], x[1]) > 1e3 {
					t.Errorf("%s: after %d blocks %s is at %v", name, blocks, p, x)
				}
			}
		}
	}
}

// TestANewcomerOutlivesItsGuide lets the only neighbour of a newcomer, or whoever handed it the state of the run, tell
// it to begin where nobody can train: it begins with its own parameters then, and does not give up.
func TestANewcomerOutlivesItsGuide(t *testing.T) {
	const useless = 1e30
	for name, o := range every() {
		for _, fetched := range []bool{true, false} {
			config := newNetwork(t, ring(5, 2), o, nil).configs["a"]
			config.Join, config.Connected = true, nil
			m, err := New(config)
			if fetched {
				m, err = Join(config, Snapshot{Round: 5, Params: []float32{useless, useless}})
			}
			if err != nil {
				t.Fatal(err)
			}
			now := Time(1)
			m.Step(now, Wake{})
			if !fetched {
				m.Step(now, Joined{Peer: "b"})
				m.Step(now, Received{From: "b", Message: Estimate{Seq: 1, Degree: 4, Params: []float32{useless, useless}}})
			}
			now += Time(engine.BootstrapTimeout)
			m.Step(now, Wake{})
			if m.Params()[0] != useless {
				t.Fatalf("%s: the newcomer begins at %v", name, m.Params())
			}
			nan := float32(math.NaN())
			m.Step(now+1, Trained{Block: m.engine.Block().Number, Steps: 1, Loss: nan, Params: []float32{nan, nan}})
			if x := m.Params(); !m.engine.Training() || !slices.Equal(x, config.Params) {
				t.Errorf("%s: fetched %v: the newcomer goes on at %v", name, fetched, x)
			}
		}
	}
}

// TestNothingStaysOfAUselessState gives a newcomer a state from which nobody can train, and then honest neighbours.
func TestNothingStaysOfAUselessState(t *testing.T) {
	t.Parallel()
	for name, o := range every() {
		config := newNetwork(t, ring(5, 2), o, nil).configs["a"]
		config.Connected = []Peer{"b", "c", "d", "e"}
		m, err := Join(config, Snapshot{Round: 5, Steps: math.MaxUint64, Params: []float32{1e30, -1e30}})
		if err != nil {
			t.Fatal(err)
		}
		if m.Step(1, Wake{}); !m.Expects() {
			t.Errorf("%s: it waits for nobody", name)
		}
		for i, from := range config.Connected {
			e := Estimate{Seq: 1, Degree: 4, Steps: uint64(100 + i), Params: []float32{float32(i), 2}}
			m.Step(2, Received{From: from, Message: e})
		}
		if m.Steps() != 101 || m.Expects() {
			t.Errorf("%s: it is at step %d", name, m.Steps())
		}
		if x := m.Params(); m.engine.Joining() || x[0] != 1.5 || x[1] != 2 {
			t.Errorf("%s: the average of its neighbours is %v", name, x)
		}
	}
}
