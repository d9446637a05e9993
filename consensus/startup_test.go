package consensus

import (
	"math"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/internal/test/testkit"
)

// All peers keep training after a join, whether links come up early or late, and even if the snapshot has a forged
// round or exploded parameters.
func TestJoinFromASnapshot(t *testing.T) {
	for name, o := range variants() {
		for _, c := range []struct {
			title     string
			round     uint64   // added to that of the snapshot
			linkDelay Duration // until its links come up
		}{{"soon", 0, 5}, {"late", 0, 20_000}, {"forged round", 1 << 40, 5}, {"poisoned", 0, 20_000}} {
			t.Run(name+"/"+c.title, func(t *testing.T) {
				t.Parallel()
				w := newNetwork(t, ring(6, 1), o, nil)
				w.learn = func(_ Peer, x []float32, steps int) { x[0] += float32(steps) }
				config := w.configs["c"]
				w.kill("c", 10)
				w.run(100_000)
				all := w.peers["e"].Snapshots()
				if len(all) != 3 && !o.Coded() || all[0].Origin != "e" || all[0].Round == 0 {
					t.Fatalf("e offers the snapshots %+v", all)
				}
				all[0].Round += c.round
				if c.title == "poisoned" {
					all[0].Params = []float32{-1e9, 1e9}
				}
				w.dead["c"], config.Connected = false, nil
				m, err := Join(config, all[0])
				if err != nil || !slices.Equal(m.Params(), all[0].Params) || m.Steps() != all[0].Steps {
					t.Fatalf("the joining peer begins at step %d with %v, error %v", m.Steps(), m.Params(), err)
				}
				w.peers["c"] = m
				w.at(w.now, "c", Wake{})
				for _, n := range w.neighbours("c") {
					w.at(w.now+Time(c.linkDelay), n, Joined{Peer: "c"})
					w.at(w.now+Time(c.linkDelay)+2, "c", Joined{Peer: n})
				}
				w.run(w.now + Time(c.linkDelay) + 5000)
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
					t.Errorf("the joining peer is at %v, its neighbour at %v", x, w.peers["d"].Params())
				}
				if mine, theirs := w.peers["c"].Round(), w.peers["d"].Round(); mine > 4*theirs {
					t.Errorf("the joining peer is in round %d, its neighbour in %d", mine, theirs)
				}
			})
		}
	}
}

// A joining peer that receives no estimate trains from its snapshot after BootstrapTimeout.
func TestBootstrapTimeout(t *testing.T) {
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
			t.Errorf("at %d: effects %v", c.at, effects)
		}
		if !c.trains && m.Wake() != begun+Time(engine.BootstrapTimeout) {
			t.Errorf("at %d: Wake returns %d", c.at, m.Wake())
		}
	}
}

func TestASnapshotOfAnotherModelIsRefused(t *testing.T) {
	c := newNetwork(t, ring(3, 1), Options{Recipe: "quorum"}, nil).configs["a"]
	if _, err := Join(c, Snapshot{Params: make([]float32, len(c.Params)+1)}); err == nil {
		t.Error("a snapshot of the wrong length is accepted")
	}
}

// afterCrash returns a running network in which peer a has crashed, and an exploded estimate from b.
func afterCrash(t *testing.T, o Options) (*network, Estimate) {
	t.Helper()
	w := newNetwork(t, ring(5, 2), o, nil)
	w.run(20_000)
	w.kill("a", 10)
	w.run(30_000)
	b := w.peers["b"]
	return w, Estimate{Round: b.Round(), Seq: b.engine.Seq(), Degree: 4, Params: []float32{1e9, 1e9}}
}

// An exploded estimate that arrives before a joining peer has a reference enters neither its initial average nor a
// later mix.
func TestJoiningPeerDiscardsExplodedEstimates(t *testing.T) {
	testkit.Numerical(t)
	for name, o := range variants() {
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
			t.Errorf("%s: still joining", name)
		}
	}
}

// A joining peer adopts an exploded estimate from its only neighbour. It must restart from the first healthy
// estimate, or the other peers would expel it.
func TestJoinRecoversFromADivergedBootstrapPeer(t *testing.T) {
	testkit.Numerical(t)
	for name, o := range variants() {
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
		if m.Params()[0] < 1e8 { // it did not adopt the estimate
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

// If training diverges from a snapshot or from a single neighbour's estimate, a joining peer falls back to its
// initial parameters.
func TestJoinFallsBackToInitialParameters(t *testing.T) {
	const huge = 1e30
	for name, o := range variants() {
		for _, fetched := range []bool{true, false} {
			config := newNetwork(t, ring(5, 2), o, nil).configs["a"]
			config.Join, config.Connected = true, nil
			m, err := New(config)
			if fetched {
				m, err = Join(config, Snapshot{Round: 5, Params: []float32{huge, huge}})
			}
			if err != nil {
				t.Fatal(err)
			}
			now := Time(1)
			m.Step(now, Wake{})
			if !fetched {
				m.Step(now, Joined{Peer: "b"})
				m.Step(now, Received{From: "b", Message: Estimate{Seq: 1, Degree: 4, Params: []float32{huge, huge}}})
			}
			now += Time(engine.BootstrapTimeout)
			m.Step(now, Wake{})
			if m.Params()[0] != huge {
				t.Fatalf("%s: the joining peer begins at %v", name, m.Params())
			}
			nan := float32(math.NaN())
			m.Step(now+1, Trained{Block: m.engine.Block().Number, Steps: 1, Loss: nan, Params: []float32{nan, nan}})
			if x := m.Params(); !m.engine.Training() || !slices.Equal(x, config.Params) {
				t.Errorf("%s: fetched %v: the joining peer goes on at %v", name, fetched, x)
			}
		}
	}
}

// The estimates of honest neighbours replace both the parameters and the step count of a forged snapshot.
func TestNeighboursOverrideAForgedSnapshot(t *testing.T) {
	t.Parallel()
	for name, o := range variants() {
		config := newNetwork(t, ring(5, 2), o, nil).configs["a"]
		config.Connected = []Peer{"b", "c", "d", "e"}
		m, err := Join(config, Snapshot{Round: 5, Steps: math.MaxUint64, Params: []float32{1e30, -1e30}})
		if err != nil {
			t.Fatal(err)
		}
		if m.Step(1, Wake{}); !m.Expects() {
			t.Errorf("%s: does not wait for its neighbours", name)
		}
		for i, from := range config.Connected {
			e := Estimate{Seq: 1, Degree: 4, Steps: uint64(100 + i), Params: []float32{float32(i), 2}}
			if o.Coded() { // its peers have one model
				e.Steps, e.Params[0] = 101, 1.5
			}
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

// A joining peer starts from its neighbours' average and then closes rounds.
func TestJoinARunningMesh(t *testing.T) {
	for name, o := range variants() {
		w := newNetwork(t, acceptedGraph(o, ring(6, 1)), o, nil)
		w.learn = func(_ Peer, x []float32, steps int) { x[0] += float32(steps) }
		c := w.configs["c"]
		w.kill("c", 10)
		w.run(100_000)
		c.Join, c.Connected = true, nil
		w.dead["c"] = false
		w.add(c)
		for _, n := range w.neighbours("c") {
			w.at(w.now+5, n, Joined{Peer: "c"})
			w.at(w.now+7, "c", Joined{Peer: n})
		}
		others := w.peers["d"].Params()[0]
		w.run(w.now + 500)
		if got := w.peers["c"].Params()[0]; got < others/2 {
			t.Errorf("%s: joining peer starts from %v, its neighbours have %v", name, got, others)
		}
		before := w.rounds["c"]
		w.run(w.now + 60_000)
		if w.rounds["c"] < before+5 {
			t.Errorf("%s: joining peer closed %d rounds in 60 blocks", name, w.rounds["c"]-before)
		}
	}
}

// A joining peer may be past round 5 before it adopts that round from its neighbours: by a fetched snapshot, or by
// aborting. It must not wait for answers that the neighbours sent in the meantime.
func TestJoiningPeerKeepsEarlyAnswers(t *testing.T) {
	for _, late := range []Late{Abort, Carry, Skip, Cut} {
		for _, snapshot := range []uint64{0, 5, 6} {
			config := newNetwork(t, ring(3, 1), Options{Recipe: "backup", Late: late}, nil).configs["a"]
			params := []float32{1, 1}
			m, err := Join(config, Snapshot{Round: snapshot, Params: params})
			if err != nil {
				t.Fatal(err)
			}
			now := 1 + Time(engine.BootstrapTimeout)
			m.Step(1, Wake{})
			m.Step(now, Wake{}) // starts the first block
			estimate := Estimate{Round: 5, Seq: 1, Degree: 2, Params: params}
			for _, message := range []Message{Intent{Round: 5}, estimate, estimate} { // the last is a retransmission
				m.Step(now, Received{From: "b", Message: message})
				m.Step(now, Received{From: "c", Message: message})
			}
			for _, effect := range m.Step(now+10, Trained{Block: m.engine.Block().Number, Steps: 1, Params: params}) {
				if send, ok := effect.(Send); ok {
					if intent, ok := send.Message.(Intent); ok && intent.Include {
						t.Errorf("late %s, snapshot of round %d: waits for %s, which has declined", late, snapshot, send.To)
					}
				}
			}
			if m.Round() != 6 {
				t.Errorf("late %s, snapshot of round %d: in round %d, want 6", late, snapshot, m.Round())
			}
		}
	}
}
