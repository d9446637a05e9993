package summing

import (
	"math"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/gradient"
	"github.com/starling-ml/starling/internal/batches/stepcost"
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

// Noise decides the call share while the portions differ little, so peers of one speed may report any two.
func TestTheBoundOnTheCallShareDoesNotMakeATrainerLookFaster(t *testing.T) {
	const rows, taskTime = 48, protocol.Second
	for _, c := range []struct {
		callShares [2]float64
		had        [2]int // in taskTime each
		want       [2]int
	}{
		{[2]float64{0.95, 0.01}, [2]int{24, 24}, [2]int{24, 24}},
		{[2]float64{0.1, 0.8}, [2]int{24, 24}, [2]int{24, 24}},
		{[2]float64{0.95, 0.1}, [2]int{42, 6}, [2]int{42, 6}},
	} {
		m := New(Config{Self: "a"})
		m.self.Last = &Entry{}
		peers := []*link{{id: 1}, {id: 2}}
		for i, l := range peers {
			l.Offer = Offer{MicroBatches: 1, Rows: rows, Splits: true, Calls: true}
			l.CallShare = c.callShares[i]
			l.Cost.Work = taskTime.Times(1 / (l.CallShare + (1-l.CallShare)*float64(c.had[i])/rows))
			m.self.Last.Plan.Terms = append(m.self.Last.Plan.Terms, Task{Peer: l.id, Range: Range{Count: c.had[i]}})
		}
		step := stepcost.Step{Batch: stepcost.Batch{Parts: rows}, Layout: peers[0].Offer.layout()}
		trainers, _ := m.trainersOf(peers)
		for _, trainer := range trainers {
			step.Peers = append(step.Peers, stepcost.Peer{Trainer: trainer})
		}
		if p := step.Choose().Portions; [2]int{p[0].Count, p[1].Count} != c.want {
			t.Errorf("%+v: got %+v", c, p)
		}
	}
}

func TestABackupThatWasNotNeededStillTrainsInTheNextStep(t *testing.T) {
	n := newNetwork(t, 1, 2, true)
	n.setLinks(minChunk, 1e9)
	late, backup := n.peers[0], n.peers[1]
	n.after(protocol.Second, func() { late.delay = 6 * partTime })
	n.duration()
	if got := backup.actions[Train]; got != testSteps+1 {
		t.Errorf("it has had %d tasks in %d steps", got, testSteps)
	}
}

func TestTheCodeFollowsTheLink(t *testing.T) {
	testkit.Numerical(t)
	for _, c := range []struct {
		rate                          float64
		minBits, offered, first, last gradient.Bits
	}{{1e8, 0, 4, 32, 32}, {8e6, 0, 4, 32, 8}, {1e5, 0, 4, 4, 4}, {1e5, 0, 0, 8, 8}, {1e5, 16, 4, 16, 16}} {
		n := newNetwork(t, 1, 2, true)
		n.setLinks(1<<18, c.rate)
		n.peers[0].offer.MinBits = gradient.Squares
		n.peers[1].offer.MinBits = c.offered
		n.peers[1].self.MinBits = c.minBits
		n.duration()
		if got := n.peers[0].bits; got[0] != c.first || got[len(got)-1] != c.last || !slices.Equal(got, n.peers[1].bits) {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestAPeerWithASlowLinkSendsLess(t *testing.T) {
	testkit.Study(t)
	for rate, want := range map[float64]float64{1.5e7: 1, 4e6: 0} { // in gradients; an equal slice would make that 4/3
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

// withIdlePeers gives each step two micro-batches, and each link a quarter of a second for a gradient.
func (n *network) withIdlePeers(coded int) {
	n.setLinks(coded, 16*float64(coded))
	for _, p := range n.peers {
		p.offer.MicroBatches, p.offer.Rows = 2, testParts
		p.self.MinBits = gradient.Exact
	}
}

func TestIdlePeersRelieveTheLinksOfTheOthers(t *testing.T) {
	testkit.Study(t)
	n := newNetwork(t, 1, 6, true)
	n.withIdlePeers(1 << 18)
	step := n.duration() / testSteps
	// Without helpers, two owners would each send three gradients.
	if step > protocol.Second*3/4 {
		t.Errorf("a step takes %v", step)
	}
}

func TestATrainerMeasuresHowEarlyItsGradientLeaves(t *testing.T) {
	for share, want := range map[float64]float64{0: 0, 0.25: 0.25, 0.75: 0.75} {
		n := newNetwork(t, 1, testParts, true)
		n.early = func(bytes int) int { return int(share * float64(bytes)) }
		n.duration()
		if got := n.peers[0].self.Overlap; math.Abs(got-want) > 0.01 {
			t.Errorf("%v of the gradient leave half-way, which counts as an overlap of %v", share, got)
		}
	}
}

func TestAPeerThatBeginsDuringTheFillersStillMeasuresTheLink(t *testing.T) {
	m := New(Config{Self: "a"})
	m.Step(0, View{Peers: []protocol.Peer{"b"}, Training: true})
	m.Step(0, Linked{Peer: "b"})
	m.Step(0, Received{From: "b", Message: Status{Links: &[]ID{m.self.id}}})
	for i := range minGaps + 1 {
		now := protocol.Time(protocol.Second / 100 * protocol.Duration(i))
		if i == minGaps/2 {
			m.Step(now, Begin{Offer: Offer{Shape: shapeOf(minChunk), MicroBatches: testParts}})
		}
		m.Step(now, Received{From: "b", Message: Filler{More: i < minGaps, Data: make([]byte, 1000)}})
	}
	if got := m.self.rateFrom(m.link("b")); got != 1e5 {
		t.Errorf("the link has %v bytes a second", got)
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
