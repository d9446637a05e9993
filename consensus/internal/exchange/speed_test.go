package exchange

import (
	"testing"

	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

func TestMessagesAreCompactOnlyWhereTheLinkLimitsAndTheReceiverAcceptsThem(t *testing.T) {
	for _, c := range []struct {
		name     string
		rate     float64
		latency  protocol.Duration
		released bool
		want     bool
	}{
		{"slow link", 1e4, ms, false, true},
		{"released neighbour", 1e4, ms, true, false},
		{"fast link", 1e6, ms, false, false},
		{"distant neighbour", 0, 50 * ms, false, false},
	} {
		const seeds = 16 // the variance differs by a quarter between them
		variance := 0.0
		for seed := range uint64(seeds) {
			w := newNetwork(t, "full", 3, learning, func(i int, p *peer) {
				p.rate, p.released, p.setup.Seed = c.rate, c.released && i == 0, seed
			})
			compact := map[protocol.FragmentKind]bool{}
			w.latency, w.lose = c.latency, func(_, to *peer, f *protocol.Fragment) bool {
				compact[f.Kind] = compact[f.Kind] || f.Compact && to == w.peers[0]
				return false
			}
			w.run(20 * second)
			if compact[protocol.FragmentAsk] != c.want || compact[protocol.FragmentAnswer] != c.want {
				t.Errorf("%s: compact messages by kind: %v", c.name, compact)
			}
			variance += w.variance() / seeds
		}
		within(t, c.name+": variance", variance, 0, 0.01)
	}
}

func TestCopyTimeFollowsTheUplink(t *testing.T) {
	w := newNetwork(t, "full", 2, learning, func(_ int, p *peer) { p.rate = 2000 })
	w.run(20 * second)
	within(t, "seconds", w.peers[0].CopyTime(), 3.8, 4.2)
}

func TestASlowFinalAverageIsBriefIfThePeersGoOnToAgree(t *testing.T) {
	var took [2]protocol.Duration
	for i, agrees := range []bool{false, true} {
		w := newNetwork(t, "full", 3, learning, func(_ int, p *peer) { p.rate = 500 })
		w.run(20 * second)
		began := w.now
		for _, p := range w.peers {
			p.handle(protocol.Finish{Agrees: agrees})
		}
		w.until(60*second, "end", func() bool { return w.peers[0].stopped })
		took[i] = w.now.Sub(began)
	}
	within(t, "time", float64(took[1])/float64(took[0]), 0.3, 0.7)
}

func TestAFinalAverageHasNarrowCodesOnlyIfThePeersGoOnToAgree(t *testing.T) {
	for _, agrees := range []bool{false, true} {
		w := newNetwork(t, "full", 3, learning, func(_ int, p *peer) { p.rate = 1e4 })
		w.run(5 * second)
		p := w.peers[0]
		p.log = nil
		p.handle(protocol.Finish{Agrees: agrees})
		w.run(5 * second)
		narrow := false
		for _, a := range only[protocol.Access](p.log) {
			for _, task := range a.Tasks {
				narrow = narrow || task.Op == protocol.OpEncode && task.Compact
			}
		}
		if narrow != agrees {
			t.Errorf("the peers agree: %t, and narrow codes are used: %t", agrees, narrow)
		}
	}
}

func TestFinishedPeersStayForANeighbourThatStillAsks(t *testing.T) {
	s := newScript(t, 1)
	s.neighbours[0].resumeAt = protocol.Never // this peer asks no more
	s.do(protocol.Finish{})
	for id := range uint64(4) {
		for _, kind := range []protocol.FragmentKind{protocol.FragmentOffer, protocol.FragmentCancel} {
			f := protocol.Fragment{Kind: kind, ID: id + 1, Phase: protocol.PhaseFinishing}
			s.do(protocol.Received{From: s.names[0], Message: f})
		}
		s.fragments[0].finals, s.at = fragment.FinalExchanges, s.at.Add(health.RepeatInterval/2)
		if s.do(protocol.Wake{}); s.stopped {
			t.Fatalf("the peer has left after offer %d", id+1)
		}
	}
	s.at = s.at.Add(health.RepeatInterval)
	if s.do(protocol.Wake{}); !s.stopped {
		t.Error("the peer stays after the last offer")
	}
}
