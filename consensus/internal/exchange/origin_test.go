package exchange

import (
	"math"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

func pretrained(_ int, p *peer) { p.x = slices.Repeat([]float32{1}, p.setup.Params) }

func (p *peer) fetchedParts(t *testing.T) int {
	t.Helper()
	all := only[protocol.Fetched](p.log)
	if len(all) == 0 || !all[len(all)-1].Last {
		t.Fatalf("%s has not begun to train: %v", p.setup.Self, all)
	}
	return all[len(all)-1].Done
}

func TestPeersWithTheSameParametersFetchNothing(t *testing.T) {
	for _, graph := range []string{"full", "ring", "star"} {
		w := newNetwork(t, graph, 8, joining, pretrained, learning)
		w.peers[0].step = 60 * second // nobody waits for the founder's first turn
		w.run(3 * second)
		for i, p := range w.peers {
			if got := p.fetchedParts(t); got > 0 {
				t.Errorf("%s: peer %d fetched %d parts", graph, i, got)
			}
		}
	}
}

func TestOtherParametersAreFetched(t *testing.T) {
	for name, change := range map[string]func(*peer){
		"one bit":           func(p *peer) { p.x[len(p.x)-1] = math.Nextafter32(1, 2) },
		"swapped fragments": func(p *peer) { p.x[p.layout.Size], p.net.peers[0].x[0] = 2, 2 },
		"robust rule":       func(p *peer) { p.config.Attackers = 1 },
		"restored donor": func(p *peer) {
			donor := p.net.peers[0]
			donor.setup.Join = false
			donor.Machine = Restore(donor.setup, protocol.State{Round: 1})
		},
		"late": func(p *peer) {
			p.net.lose = func(_, to *peer, _ *protocol.Fragment) bool { return to == p && p.net.now < protocol.Time(3*second) }
		},
	} {
		w := newNetwork(t, "full", 2, joining, pretrained)
		p := w.peers[1]
		change(p)
		w.run(8 * second)
		if got := p.fetchedParts(t); got != p.layout.Count || !slices.Equal(p.x, w.peers[0].x) {
			t.Errorf("%s: fetched %d parts of %d", name, got, p.layout.Count)
		}
	}
}

func TestAFalseMatchDoesNotEndTheJoin(t *testing.T) {
	w := newNetwork(t, "full", 2, joining, pretrained)
	w.lose = func(_, to *peer, f *protocol.Fragment) bool {
		if f.Kind == protocol.FragmentAccept && to.AwaitsNeighbours() {
			f.ID++
		}
		return false
	}
	w.run(3 * second)
	if p := w.peers[1]; p.fetchedParts(t) != p.layout.Count {
		t.Error("an accept with another hash replaced the fetch")
	}
}

func TestUnderARobustRuleAFetchHasNoHash(t *testing.T) {
	w := newNetwork(t, "full", 2, joining, pretrained)
	p := w.peers[1]
	p.config.Attackers = 1
	w.lose = func(_, to *peer, f *protocol.Fragment) bool {
		if f.Kind == protocol.FragmentFetch && f.ID != 0 || f.Kind == protocol.FragmentAccept && to.AwaitsNeighbours() {
			t.Errorf("%s receives %v", to.setup.Self, f)
		}
		return false
	}
	if w.run(3 * second); p.fetchedParts(t) != p.layout.Count {
		t.Error("the model was not fetched")
	}
}
