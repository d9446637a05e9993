package members

import (
	"slices"
	"testing"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/topology"
)

func TestUnlinkedChangesTheGraphAndTheEpoch(t *testing.T) {
	ring := topology.New(4)
	for v := range 4 {
		if err := ring.Add(v, (v+1)%4, 1); err != nil {
			t.Fatal(err)
		}
	}
	m := New("a", nil, forget)
	// report makes one member list others as unlinked, and returns the graph.
	report := func(member int, unlinked ...consensus.Peer) *topology.Graph {
		t.Helper()
		heard := alive("a", "b", "c", "d")
		heard.Members[member].Unlinked = unlinked
		m.Update(heard, time.Time{})
		if m.Update(heard, time.Time{}) {
			t.Error("a repeated report is a change")
		}
		return m.Reroute(ring)
	}
	report(0)
	plain := m.Epoch()

	g := report(0, "b")
	rerouted := m.Epoch()
	if got := m.Neighbours(g); slices.Contains(got, "b") || len(got) == 0 || rerouted == plain {
		t.Errorf("a lists b: neighbours %v, epoch %x, before %x", got, rerouted, plain)
	}
	if other := report(1, "a"); !slices.Equal(other.Edges(), g.Edges()) || m.Epoch() != rerouted {
		t.Error("the result depends on which end lists the other")
	}
	if !m.Update(alive("a", "b", "c", "d"), time.Time{}) {
		t.Error("a pair that connects again is no change")
	}
	if m.Reroute(ring) != ring || m.Epoch() != plain {
		t.Error("the graph and the epoch do not return when the pair connects")
	}
	if report(0, "c", "stranger") != ring || m.Epoch() != plain {
		t.Error("a pair that is no edge changes the graph or the epoch")
	}
}
