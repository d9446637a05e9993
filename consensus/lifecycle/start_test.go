package lifecycle_test

import (
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/lifecycle"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/topology"
)

func TestTheFirstStepWaitsForMinPeers(t *testing.T) {
	for _, recipe := range []string{"auto", "trickle", "dpsgd", "dybw"} {
		for _, clock := range []bool{true, false} {
			r := newRun(t, recipe, 200, equal(3), late(1), late(2), func(r *run) {
				r.config.MinPeers, r.config.Clock = 3, clock
			})
			r.runSteps(400)
			r.restart(1, true)
			r.runSteps(800)
			holding := r.effects["p0"][len(r.effects["p0"])-1].(consensus.Holding)
			if steps := r.Machine("p0").Steps() + r.Machine("p1").Steps(); steps > 0 || holding.Ready != 2 {
				t.Fatalf("%s: %d steps with two peers; %v", recipe, steps, holding)
			}
			r.restart(2, true)
			r.runSteps(830)
			for _, peer := range r.Running() {
				if steps := r.Machine(peer).Steps(); steps < 10 || steps > 30 {
					t.Errorf("%s, clock %v: %s has taken %d steps", recipe, clock, peer, steps)
				}
			}
			r.finish()
		}
	}
}

func TestAJoiningOrRestartedPeerContinuesTheRun(t *testing.T) {
	for _, recipe := range gaining {
		for _, peers := range []int{2, 4} {
			last := peers - 1
			r := newRun(t, recipe, 3000, equal(peers), late(last))
			b := r.bowls[last]
			for _, at := range []float64{300, 700} { // it joins, and later resumes from a checkpoint
				r.runSteps(at)
				position, steps := r.Machine("p0").Position(), len(b.positions)
				r.restart(last, false)
				r.runSteps(at + 100)
				if first := b.positions[steps]; first < position-10 {
					t.Errorf("%s, %d peers: its first step is at %.0f, and the run at %.0f", recipe, peers, first, position)
				}
				if at == 300 {
					r.Kill(peerName(last))
				}
			}
			r.finish()
			r.requireOneModel()
		}
	}
}

func TestAJoiningPeerDoesNotWaitForMinPeers(t *testing.T) {
	for _, recipe := range gaining {
		for _, clock := range []bool{true, false} {
			r := newRun(t, recipe, 2000, equal(3), func(r *run) { r.config.MinPeers, r.config.Clock = 3, clock })
			r.runSteps(50)
			r.Kill("p1")
			r.Kill("p2")
			r.runSteps(200)
			r.restart(2, true)
			before := len(r.bowls[2].positions)
			if r.runSteps(240); clock && len(r.bowls[2].positions) < before+20 || r.Machine("p2").Steps() < 220 {
				t.Errorf("%s, clock %v: p2 is at step %d; %v", recipe, clock, r.Machine("p2").Steps(), r.effects["p2"])
			}
		}
	}
}

func TestARestartedPeerDoesNotWaitForPeersThatAreGone(t *testing.T) {
	for _, clock := range []bool{true, false} {
		r := newRun(t, "auto", 500, equal(3), func(r *run) { r.config.MinPeers, r.config.Clock = 3, clock })
		r.runSteps(50)
		for i := range 3 {
			r.Kill(peerName(i))
		}
		r.restart(0, false)
		r.finish()
	}
}

// Scripts initialise their models independently, so a second peer opens no link before it has the model of the first.
func TestAPeerThatHoldsItsFirstStepServesItsInitialModel(t *testing.T) {
	graph, err := topology.Generate(topology.Spec{Graph: "full", N: 2})
	if err != nil {
		t.Fatal(err)
	}
	for _, recipe := range []string{"auto", "dpsgd"} {
		for _, minPeers := range []int{0, 2} {
			m, err := lifecycle.New(lifecycle.Config{
				Config: consensus.Config{
					Self: "a", Members: []consensus.Peer{"a", "b"}, Graph: graph, Params: []float32{1, 2}, Join: true,
					Options: consensus.Options{Recipe: recipe},
				},
				Clock: true, OwnInitial: true, MinPeers: minPeers,
			})
			if err != nil {
				t.Fatal(err)
			}
			m.Step(0, consensus.Wake{})
			m.Step(0, consensus.StateFetched{Stateless: []consensus.Peer{"b"}})
			for m.Wake() == 0 {
				m.Step(m.Wake(), consensus.Wake{})
			}
			if s := m.Recipe().Snapshots(); len(s) != 1 || s[0].Round == 0 || !slices.Equal(s[0].Params, []float32{1, 2}) {
				t.Errorf("%s, min_peers %d: it offers %v", recipe, minPeers, s)
			}
		}
	}
}

// Peers that fetch the same initial model must not wait for each other's first estimate while its donor trains.
func TestPeersThatFetchTheInitialModelBeginAtOnce(t *testing.T) {
	graph, err := topology.Generate(topology.Spec{Graph: "full", N: 3})
	if err != nil {
		t.Fatal(err)
	}
	for steps, want := range map[uint64]bool{0: true, 100: false} {
		m, err := lifecycle.New(lifecycle.Config{
			Config: consensus.Config{
				Self: "b", Members: []consensus.Peer{"a", "b", "c"}, Graph: graph, Params: []float32{3, 4}, Join: true,
				Options: consensus.Options{Recipe: "auto"},
			},
			Clock: true, OwnInitial: true, MinPeers: 3,
		})
		if err != nil {
			t.Fatal(err)
		}
		waiting, trains := protocol.Progress{Stage: protocol.StageWaiting}, false
		for _, event := range []consensus.Event{
			consensus.Wake{},
			consensus.StateFetched{Snapshot: consensus.Snapshot{Origin: "a", Round: 1, Steps: steps, Params: []float32{1, 2}}},
			consensus.Wake{},
			consensus.Joined{Peer: "a"},
			consensus.Joined{Peer: "c"},
			consensus.Received{From: "a", Message: waiting},
			consensus.Received{From: "c", Message: waiting},
		} {
			for _, effect := range m.Step(1, event) {
				block, ok := effect.(consensus.Train)
				trains = trains || ok && slices.Equal(block.Params, []float32{1, 2})
			}
		}
		if trains != want {
			t.Errorf("from a model of %d steps, it trains at once: %v", steps, trains)
		}
	}
}

func TestHoldingNamesAMemberThatIsNotLinked(t *testing.T) {
	r := newRun(t, "auto", 100, equal(4), late(3), func(r *run) { r.config.MinPeers = 4 })
	r.Kill("p2")
	r.runSteps(100)
	named := slices.ContainsFunc(r.effects["p0"], func(e consensus.Effect) bool {
		h := e.(consensus.Holding)
		return h.Ready == 2 && h.Needed == 4 && slices.Equal(h.Missing, []consensus.Peer{"p2"})
	})
	if !named || r.Machine("p0").Steps() > 0 {
		t.Errorf("%d steps; %v", r.Machine("p0").Steps(), r.effects["p0"])
	}
}

func TestARestartedPeerContinuesAloneIfNoOtherReturns(t *testing.T) {
	r := newRun(t, "auto", 1000, equal(2))
	r.runSteps(210)
	position, steps := r.Machine("p0").Position(), len(r.bowls[0].positions)
	r.Kill("p0")
	r.Kill("p1")
	r.runSteps(400)
	r.restart(0, false)
	r.finish()
	// It has lost the steps since its last checkpoint, at most a second.
	if first := r.bowls[0].positions[steps]; first > position || first < position-2*20 || !r.status["p0"].Done() {
		t.Errorf("it resumes at %.0f of %.0f, and ends with %+v", first, position, r.status["p0"])
	}
}

func TestPeersThatRestartTogetherTakeTheRunsPosition(t *testing.T) {
	r := newRun(t, "auto", 3000, equal(3))
	r.runSteps(100)
	r.Kill("p1")
	r.Kill("p2")
	r.runSteps(1000)
	position, steps := r.Machine("p0").Position(), len(r.bowls[1].positions)
	r.restart(1, false)
	r.restart(2, false)
	r.finish()
	if r.requireOneModel(); r.bowls[1].positions[steps] < position {
		t.Errorf("p1 resumes at %.0f, and the run is at %.0f", r.bowls[1].positions[steps], position)
	}
}

func TestAPeerThatHasFetchedTheRunsModelDoesNotWaitForPeersThatAreGone(t *testing.T) {
	for model, want := range map[consensus.Lineage]bool{
		{ID: 7, Length: 5}: false, {ID: 7, Length: 50, Solitary: true}: false, {ID: 7, Length: 50}: true,
	} {
		m, err := lifecycle.New(lifecycle.Config{
			Config: consensus.Config{
				Self: "b", Members: []consensus.Peer{"b"}, Graph: topology.New(1), Params: []float32{3, 4}, Join: true,
				Options: consensus.Options{Recipe: "auto"},
			},
			Clock: true, OwnInitial: true, MinPeers: 3, Lineage: 8,
		})
		if err != nil {
			t.Fatal(err)
		}
		m.Step(0, consensus.Wake{})
		m.Step(0, consensus.StateFetched{Snapshot: consensus.Snapshot{
			Origin: "a", Round: 1, Steps: model.Length, Params: []float32{1, 2}, Lineage: model,
		}})
		for m.Wake() < consensus.Time(60*consensus.Second) && m.Status().Holding {
			m.Step(m.Wake(), consensus.Wake{})
		}
		if begun := !m.Status().Holding; begun != want {
			t.Errorf("after fetching %v, it has begun: %v", model, begun)
		}
	}
}
