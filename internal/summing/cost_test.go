package summing

import (
	"math"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/gradient"
	"github.com/starling-ml/starling/internal/test/testkit"
)

func (n *network) setLinks(coded int, rates ...float64) {
	for i, p := range n.peers {
		p.offer.Shape = shapeOf(coded)
		p.rate = rates[min(i, len(rates)-1)]
	}
}

// duration runs the network, and returns the time of its steps.
func (n *network) duration() protocol.Duration {
	n.run()
	n.requireMissed(0)
	u := n.peers[0].self.Usage
	return u.Computing + u.Waiting + u.Exchanging
}

func TestRowsShortenAStepUnlessCallsCostMore(t *testing.T) {
	for call, want := range map[protocol.Duration]struct{ share, ratio float64 }{
		0: {0, 0.8}, partTime * 5 / 2: {0.5, 1.01}, 50 * partTime: {0.95, 1.02},
	} {
		var took []protocol.Duration
		for _, splits := range []bool{false, true} {
			n := newNetwork(t, 1, 3, true)
			n.withRows()
			n.setLinks(minChunk, 1e9)
			for _, p := range n.peers {
				p.call, p.offer.Splits = call, splits
			}
			took = append(took, n.duration())
			if got := n.peers[0].self.CallShare; math.Abs(got-want.share) > 0.02 {
				t.Errorf("with calls of %v, their share is measured as %v", call, got)
			}
		}
		if took[1] > took[0].Times(want.ratio) {
			t.Errorf("with calls of %v, micro-batches and rows take %v", call, took)
		}
	}
}

func TestTheCodeFollowsTheLink(t *testing.T) {
	testkit.Numerical(t)
	for _, c := range []struct {
		rate                 float64
		minBits, first, last gradient.Bits
	}{{1e8, 0, 32, 32}, {5e6, 0, 32, 16}, {1e5, 0, 8, 8}, {1e5, 16, 16, 16}} {
		n := newNetwork(t, 1, 2, true)
		n.setLinks(1<<18, c.rate)
		n.peers[1].self.MinBits = c.minBits
		n.duration()
		if got := n.peers[0].bits; got[0] != c.first || got[len(got)-1] != c.last || !slices.Equal(got, n.peers[1].bits) {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestAPeerWithASlowLinkSendsLess(t *testing.T) {
	testkit.Numerical(t)
	for rate, want := range map[float64]float64{3e7: 1, 4e6: 0} { // in gradients; an equal slice would make that 4/3
		n := newNetwork(t, 1, 3, true)
		n.setLinks(1<<19, rate, 1e9)
		slow := n.peers[0]
		slow.self.MinBits = gradient.Exact
		n.after(2*protocol.Second, func() { slow.sent, slow.bits = 0, nil })
		n.duration()
		gradients := 0
		for _, bits := range slow.bits {
			gradients += slow.offer.Bytes(bits)
		}
		if got := float64(slow.sent) / float64(gradients); !(math.Abs(got-want) < 0.1) {
			t.Errorf("at %v bytes a second, it sends %v gradients in a step", rate, got)
		}
	}
}

func TestUsageShowsWhoWaits(t *testing.T) {
	n := newNetwork(t, 1, 4, true) // two peers train two parts, and two wait after one
	n.setLinks(minChunk, 1e9)
	took := n.duration()
	var batches, waiting float64
	for _, u := range n.peers[0].Report().Usage {
		batches += u.Batches
		waiting += float64(u.Waiting) / float64(took) / 4
	}
	if math.Abs(batches-testSteps) > 1e-9 || waiting < 0.23 || waiting > 0.3 {
		t.Errorf("%v batches, and %v of the time waiting", batches, waiting)
	}
}

func TestASpeedWithoutAnOfferDoesNotCountInTheVerdict(t *testing.T) {
	m, other := New(Config{Self: "a"}), newLink("b")
	other.Cost.Work = 1
	m.group = append(m.group, other)
	m.now = protocol.Time(partTime)
	if got := m.usualTime(&Plan{}); !other.valid() || got != partTime {
		t.Errorf("the round counts as %v", got)
	}
}
