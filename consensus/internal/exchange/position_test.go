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

func TestTheLessTrainedFragmentTakesTheOther(t *testing.T) {
	for name, c := range map[string]struct {
		ask  protocol.Fragment
		want float64
	}{
		"close":                      {protocol.Fragment{Position: 510}, 505},
		"far ahead":                  {protocol.Fragment{Position: 800}, 700},
		"far behind":                 {protocol.Fragment{Position: 100}, 500},
		"catching up":                {protocol.Fragment{Position: 490, Behind: true}, 500},
		"catching up, but now ahead": {protocol.Fragment{Position: 510, Behind: true}, 505},
	} {
		s := placedScript(t, 500)
		c.ask.Share = 0.5
		s.answer(c.ask)
		_, answer := s.expect(protocol.FragmentAnswer)
		near(t, name+": the position", s.Position(), c.want)
		near(t, name+": the position in the answer", answer.Position, 500)
	}
}

func TestALateAnswerDoesNotAddProgressTwice(t *testing.T) {
	for trained, want := range map[float64]float64{10: 170, 70: 190, 150: 250} {
		s := placedScript(t, 100)
		to, ask := s.ask()
		s.advanceAll(trained)
		s.tell(to, protocol.Fragment{Kind: protocol.FragmentAnswer, ID: ask.ID, Share: 1, Position: 200})
		s.train(1)
		near(t, fmt.Sprintf("the position after %v further steps", trained), s.Position(), want)
	}
}
