package consensus

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/topology"
)

// No peer deadlocks when member lists and links change at different times at different peers.
func TestProgressOverNewMemberLists(t *testing.T) {
	testkit.Numerical(t)
	checkProgressAfter(t, func(r *rapid.T, w *network, root uint64) {
		for k := range uint64(rapid.IntRange(1, 4).Draw(r, "lists")) {
			rewireAll(w, root, k+1, Time(15_000*(k+1)))
		}
	})
}

// rewireAll gives all peers a shuffled member list and a new graph within a few blocks. Each link changes before or
// after the list.
func rewireAll(w *network, root, epoch uint64, at Time) {
	stream := seed.Stream(root, "rewire", string(rune('0'+epoch)))
	members := slices.Clone(w.names)
	stream.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	old, fresh := w.links(), map[[2]Peer]bool{}
	g := randomGraph(root+epoch, len(members))
	for _, e := range g.Edges() {
		a, b := members[e.U], members[e.V]
		fresh[[2]Peer{a, b}], fresh[[2]Peer{b, a}] = true, true
	}
	for _, p := range w.names {
		w.at(at+Time(stream.IntN(4000)), p, Rewired{Epoch: epoch, Members: members, Graph: g, Slow: []Peer{"b"}})
		for _, q := range w.names {
			link := [2]Peer{p, q}
			switch when := at + Time(stream.IntN(4000)); {
			case fresh[link] && !old[link]:
				w.at(when, p, Joined{Peer: q})
			case old[link] && !fresh[link]:
				w.at(when, p, Left{Peer: q})
			}
		}
	}
	w.current = fresh
}

// links returns the links that are up.
func (w *network) links() map[[2]Peer]bool {
	if w.current != nil {
		return w.current
	}
	links := map[[2]Peer]bool{}
	for _, e := range w.graph.Edges() {
		a, b := w.names[e.U], w.names[e.V]
		links[[2]Peer{a, b}], links[[2]Peer{b, a}] = true, true
	}
	return links
}

func TestIsolatedPeersTrain(t *testing.T) {
	for name, o := range variants() {
		apart := topology.New(3)
		if err := apart.Add(0, 1, 1); err != nil {
			t.Fatal(err)
		}
		w := newNetwork(t, apart, o, nil)
		w.run(50_000)
		alone := newNetwork(t, topology.New(1), o, nil)
		alone.run(50_000)
		for p, m := range w.peers {
			if m.Round() < 20 && !o.Coded() || m.Round() < 50/4 { // c computes its result and two missing partitions
				t.Errorf("%s: %s closed %d rounds of 50", name, p, m.Round())
			}
		}
		if m := alone.peers["a"]; m.Steps() < 48 || m.Round() < 24 {
			t.Errorf("%s: alone it took %d steps of 50, in %d rounds", name, m.Steps(), m.Round())
		}
	}
}

// A message from a future neighbour is delivered after the Rewired that adds its sender.
func TestHeldMessages(t *testing.T) {
	w := newNetwork(t, ring(3, 1), Options{Recipe: "quorum"}, nil)
	m := w.peers["a"]
	m.Step(0, Wake{})
	m.Step(1, Received{From: "x", Message: Estimate{Epoch: 4, Seq: 1, Params: []float32{7, 7}}})
	m.Step(2, Rewired{Epoch: 3, Members: []Peer{"a", "b"}, Graph: ring(2, 1)})
	if m.engine.Neighbour("x") != nil {
		t.Fatal("x is not in the list")
	}
	m.Step(3, Received{From: "x", Message: Estimate{Epoch: 4, Seq: 1, Params: []float32{7, 7}}})
	m.Step(4, Rewired{Epoch: 4, Members: []Peer{"a", "x"}, Graph: ring(2, 1)})
	if got := m.engine.Neighbour("x").Replica.Seq; got != 1 {
		t.Errorf("x's estimate, held until the list came, has seq %d", got)
	}
}

func TestEmptyMemberList(t *testing.T) {
	for name, o := range variants() {
		w := newNetwork(t, ring(2, 1), o, nil)
		w.at(2500, "a", Rewired{Epoch: 1, Graph: topology.New(0)})
		w.run(20_000)
		if steps := w.peers["a"].Steps(); steps < 15 {
			t.Errorf("%s: %d steps of about 20", name, steps)
		}
	}
}
