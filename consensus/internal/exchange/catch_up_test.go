package exchange

import (
	"fmt"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

func TestAnExchangeWithALaggingFragmentMovesNeitherSide(t *testing.T) {
	for name, c := range map[string]struct {
		asked, want float64
		share       float32
		requests    int
	}{
		"close":      {510, 505, 0.5, 0},
		"far ahead":  {800, 500, 0, 1},
		"far behind": {100, 500, 1, 0},
	} {
		s := placedScript(t, 500)
		s.answer(protocol.Fragment{Position: c.asked, Share: 0.5})
		_, answer := s.expect(protocol.FragmentAnswer)
		near(t, name+": the position", s.Position(), c.want)
		near(t, name+": the position in the answer", answer.Position, 500)
		if got := len(s.neighbours[0].requested); got != c.requests || answer.Share != c.share {
			t.Errorf("%s: %d requests and a share of %v, want %d and %v", name, got, answer.Share, c.requests, c.share)
		}
	}
}

func TestAPartReplacesOnlyALessTrainedFragment(t *testing.T) {
	for trained, want := range map[float64]float64{10: 205, 150: 250} {
		s := placedScript(t, 100)
		to, ask := s.ask()
		s.tell(to, protocol.Fragment{Kind: protocol.FragmentAnswer, ID: ask.ID, Share: 1, Position: 200})
		s.expect(protocol.FragmentFetch)
		s.advanceAll(trained)
		s.tell(to, protocol.Fragment{Kind: protocol.FragmentPart, Position: 205})
		s.train(1)
		near(t, fmt.Sprintf("the position after %v further steps", trained), s.Position(), want)
	}
}

func TestAPartThatWasNotRequestedIsIgnored(t *testing.T) {
	s := placedScript(t, 100)
	s.tell(s.neighbours[0].name, protocol.Fragment{Kind: protocol.FragmentPart, Position: 900})
	s.train(1)
	near(t, "the position", s.Position(), 100)
}

func TestNoFragmentIsFetchedUnderARobustRule(t *testing.T) {
	s := placedScript(t, 100)
	to, ask := s.ask()
	s.config.Attackers = 1
	s.tell(to, protocol.Fragment{Kind: protocol.FragmentAnswer, ID: ask.ID, Share: 1, Position: 900})
	if n := s.neighbours[0]; len(n.requested) > 0 || s.lags(n, 100, 900) {
		t.Errorf("requested %v", n.requested)
	}
}

func TestALaggingModelGetsTheExactValues(t *testing.T) {
	for name, lostParts := range map[string]int{"a good link": 0, "lost parts": 3} {
		w := newNetwork(t, "full", 2, clocked)
		w.lose = func(_, _ *peer, f *protocol.Fragment) bool {
			if f.Kind != protocol.FragmentPart {
				return false
			}
			lostParts--
			return lostParts >= 0
		}
		ahead, behind := w.peers[0], w.peers[1]
		shift(ahead.x, 0.123)
		ahead.placeAll(1000)
		want := slices.Clone(ahead.x)
		w.run(20 * second)
		if !slices.Equal(ahead.x, want) || !slices.Equal(behind.x, want) {
			t.Errorf("%s: the models are at %v and %v, with other values", name, ahead.Position(), behind.Position())
		}
	}
}
