package exchange

import (
	"fmt"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

func TestFinishingPeersEndNearlyEqual(t *testing.T) {
	for _, peers := range []int{2, 3, 8} {
		w := newNetwork(t, "full", peers)
		for _, p := range w.peers {
			p.after(150*ms, protocol.Finish{})
		}
		w.run(10 * second)
		if slices.ContainsFunc(w.peers, func(p *peer) bool { return !p.stopped }) {
			t.Errorf("%d peers: the final average has not ended", peers)
		}
		within(t, fmt.Sprint("variance of ", peers), w.variance(), 0, 0.08)
	}
}

// An exchange that is under way when a peer finishes lacks that peer's last steps, so it must not be the last one.
func TestTheLastStepsReachATrainingNeighbour(t *testing.T) {
	const last = 0.02
	for at := second; at < second+200*ms; at += 10 * ms {
		w := newNetwork(t, "full", 2)
		w.run(at)
		p, q := w.peers[0], w.peers[1]
		shift(p.x, last)
		p.handle(protocol.Finish{})
		w.until(10*second, "end", func() bool { return p.stopped })
		var apart float64
		for i := range p.x {
			apart += float64(p.x[i]-q.x[i]) / float64(len(p.x))
		}
		within(t, fmt.Sprint("share of the last steps that only one peer has, after ", at), apart/last, -0.25, 0.25)
	}
}

func TestFinishAlwaysEnds(t *testing.T) {
	for name, fault := range map[string]func(*peer){
		"trains on":   func(*peer) {},
		"is silent":   func(p *peer) { p.net.lose = func(from, _ *peer, _ *protocol.Fragment) bool { return from == p } },
		"never reads": func(p *peer) { p.deaf = true },
		"is slow":     func(p *peer) { p.step = 1000 * second },
		"leaves":      func(p *peer) { p.after(second+ms, protocol.Leaving{}) },
		"refetches":   func(p *peer) { p.after(second, protocol.Refetch{}) },
	} {
		w := newNetwork(t, "full", 2)
		w.run(second)
		fault(w.peers[1])
		w.peers[0].after(second, protocol.Finish{})
		if w.run(2*second + health.RequestTimeout); !w.peers[0].stopped {
			t.Errorf("the neighbour %s, and the final average has not ended", name)
		}
	}
}

// Whichever peer ends first, and however early, the faster one keeps its progress.
func TestTheFinalAverageDoesNotHoldAFastPeerBack(t *testing.T) {
	for _, steps := range []protocol.Duration{30, 60, 150} {
		for first := range 2 {
			w := newNetwork(t, "full", 2, learning, pretrained, func(i int, p *peer) {
				p.step, p.taskTime = (100+300*protocol.Duration(i))*ms, 5*ms
			})
			fast := w.peers[0]
			w.peers[first].after(steps*100*ms, protocol.Finish{})
			w.until(60*second, "end", func() bool { return w.peers[first].stopped })
			within(t, fmt.Sprintf("progress per step when peer %d ends after %d", first, steps),
				fast.progress()/float64(fast.steps), 0.95, 1.05)
		}
	}
}

func TestAFinishingDonorStaysOnlyWhileATransferAdvances(t *testing.T) {
	for name, lose := range map[string]func(*protocol.Fragment) bool{
		"stops asking": func(f *protocol.Fragment) bool { return f.Kind == protocol.FragmentFetch && f.Index > 2 },
		"asks for ever": func(f *protocol.Fragment) bool {
			if f.Kind == protocol.FragmentPart && f.Index == 0 { // as if the part had been lost
				f.Kind, f.Data = protocol.FragmentCancel, nil
			}
			return false
		},
	} {
		w := newNetwork(t, "full", 2, func(i int, p *peer) { p.setup.Join = i == 1 })
		w.lose = func(_, _ *peer, f *protocol.Fragment) bool { return lose(f) }
		donor := w.peers[0]
		donor.after(second, protocol.Finish{})
		if w.run(4 * health.ContactTimeout); donor.stopped || !donor.Serves() {
			t.Errorf("the joining peer %s, and the donor has left as early as without a transfer", name)
		}
		if w.run(health.StallTimeout / 2); !donor.stopped {
			t.Errorf("the joining peer %s, and the donor has not ended", name)
		}
	}
}

func TestAJoinWithoutADonorEndsWhenItIsGivenUp(t *testing.T) {
	w := newNetwork(t, "full", 2, joining)
	w.lose = func(_, _ *peer, _ *protocol.Fragment) bool { return true }
	p := w.peers[1]
	own := slices.Clone(p.x)
	p.after(second, protocol.StateFetched{})
	if w.run(second - ms); !p.AwaitsNeighbours() {
		t.Fatal("the peer has not waited for a donor")
	}
	if w.run(second / 2); p.AwaitsNeighbours() || p.Steps() == 0 || !slices.Equal(p.x, own) {
		t.Errorf("the peer has taken %d steps, and waits: %t", p.Steps(), p.AwaitsNeighbours())
	}
}

func TestAnsweringATrainingNeighbourDoesNotEndTheFinalAverage(t *testing.T) {
	s := newScript(t, 1)
	s.tell(s.names[0], protocol.Fragment{Kind: protocol.FragmentOffer, ID: 1})
	s.expect(protocol.FragmentAccept)
	s.tell(s.names[0], protocol.Fragment{Kind: protocol.FragmentAsk, ID: 1, Share: 0.5})
	s.do(protocol.Finish{})
	s.expect(protocol.FragmentAnswer)
	finals := s.fragments[0].finals
	if finals == 0 || finals >= fragment.FinalExchanges { // the ask may predate its last steps
		t.Errorf("the answer counts as %d of %d exchanges", finals, fragment.FinalExchanges)
	}
}
