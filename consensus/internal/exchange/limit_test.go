package exchange

import (
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

// runFlipped runs w while its last peer keeps the negated parameters of the first.
func runFlipped(w *network, d protocol.Duration) {
	for range d / (10 * ms) {
		for i, v := range w.peers[0].x {
			w.peers[len(w.peers)-1].x[i] = -v
		}
		w.run(10 * ms)
	}
}

func (p *peer) suspected() (all []protocol.Peer) {
	for _, mixed := range only[protocol.Mixed](p.log) {
		all = append(all, mixed.Suspects...)
	}
	return all
}

func TestASignFlipMakesASuspect(t *testing.T) {
	w := newNetwork(t, "full", 5, learning)
	p := w.peers[0]
	if w.run(10 * second); len(p.suspected()) > 0 {
		t.Errorf("suspects among honest peers: %v", p.suspected())
	}
	if runFlipped(w, 10*second); !slices.Contains(p.suspected(), "p04") {
		t.Errorf("suspects are %v, want p04", p.suspected())
	}
}

func robust(_ int, p *peer) { p.setup.Attackers = 1 }

func TestTheRobustRuleBoundsASignFlip(t *testing.T) {
	w := newNetwork(t, "full", 5, robust)
	runFlipped(w, 10*second)
	within(t, "progress", w.peers[0].progress(), -10, 10)
	w.peers = w.peers[:4]
	within(t, "variance of the honest peers", w.variance(), 0, 0.05)
}

func TestTheRobustRuleTrainsAloneWithTooFewNeighbours(t *testing.T) {
	w := newNetwork(t, "full", 2, robust)
	p := w.peers[0]
	before := slices.Clone(p.x)
	if w.run(5 * second); !slices.Equal(p.x, before) || p.Steps() < 49 {
		t.Errorf("the peer moved, or took only %d steps", p.Steps())
	}
}
