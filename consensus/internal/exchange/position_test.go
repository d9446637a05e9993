package exchange

import (
	"fmt"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

func clocked(_ int, p *peer) { p.setup.Clocked = true }

func TestThePositionFollowsTheValues(t *testing.T) {
	for name, change := range map[string]func(*network){
		"equal peers":  func(*network) {},
		"a straggler":  func(w *network) { w.peers[0].step *= 5 },
		"latency":      func(w *network) { w.latency = 80 * ms },
		"a long pause": func(w *network) { w.peers[0].pause(10 * second) },
		"lost answers": func(w *network) {
			w.lose = func(_, _ *peer, f *protocol.Fragment) bool { return f.Kind == protocol.FragmentAnswer && f.ID%5 == 0 }
		},
		"a rollback": func(w *network) {
			shift(w.peers[0].x, -0.02)
			w.peers[0].handle(protocol.Refetch{})
		},
	} {
		w := newNetwork(t, "full", 3, clocked, learning)
		w.run(2 * second)
		change(w)
		w.run(30 * second)
		for i, p := range w.peers {
			within(t, fmt.Sprintf("%s: the share of p%d", name, i), p.progress()/p.Position(), 0.97, 1.03)
		}
	}
}

func TestACheckpointHasThePositionOfEveryFragment(t *testing.T) {
	w := newNetwork(t, "full", 2, clocked, learning)
	w.peers[1].step *= 3
	w.run(5 * second)
	p := w.peers[0]
	state := p.State()
	if got := Restore(p.setup, state).positions(); len(got) != p.layout.Count || !slices.Equal(got, p.positions()) {
		t.Errorf("restored %v from %v", got, p.positions())
	}
	state.Positions = nil // as from another recipe
	near(t, "the position", Restore(p.setup, state).Position(), p.Position())
}

// placedScript returns a machine with one equally fast neighbour, whose fragment is at a position.
func placedScript(t *testing.T, position float64) *script {
	s := newScript(t, 1)
	s.config.Clocked = true
	s.placeAll(position)
	return s
}
