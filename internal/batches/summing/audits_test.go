package summing

import (
	"fmt"
	"strings"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/audit"
	"github.com/starling-ml/starling/internal/test/testkit"
)

// auditing is the part of a testPeer that takes part in audits.
type auditing struct {
	model       int               // from wrongFrom on; the others have model 0
	hasSameLoss bool              // as model 0
	wrongFrom   uint64            // a step
	wrongUntil  uint64            // 0: for ever
	spikesAt    uint64            // the step in which its gradients are huge; 0: none
	isUntimed   bool              // its tasks have no time, like those in which a script tries its calls
	warmUp      protocol.Duration // before its next sample
	batch       []float32
	samples     int
	record      audit.Record
	stopped     string
}

const auditTime = partTime / 10

// auditedNetwork returns a network whose first peer is the speaker.
func auditedNetwork(t *testing.T, seed uint64, peers int, method Auditing) *network {
	t.Helper()
	n := newNetwork(t, seed, peers, method == RepeatsPiece)
	for _, p := range n.peers {
		p.offer.Audits = method
		p.batch = []float32{1}
	}
	view := n.viewOf(n.peers[0])
	view.Speaks = true
	n.step(n.peers[0], view)
	return n
}

// audit delivers the sample that an instruction asks for, and then calls train.
func (n *network) audit(p *testPeer, i Instruction, train func()) {
	if i.Audit == NoAudit {
		train()
		return
	}
	s := audit.Sample{
		Sketch: make([]float32, audit.SketchSize), Loss: 1, Precision: audit.SinglePrecision, Rounding: 1e-6,
		IsWhole: p.offer.Audits == TrainsWhole,
	}
	model := 0
	if step := p.head.Step; step >= p.wrongFrom && (p.wrongUntil == 0 || step < p.wrongUntil) {
		model = p.model
	}
	if s.Sketch[model] = 1; !p.hasSameLoss {
		s.Loss += float64(model)
	}
	p.samples++
	n.after(auditTime+p.warmUp, func() {
		n.step(p, Sample{s})
		train()
	})
	p.warmUp = 0
}

func (p *testPeer) miscalculate(values []float32) {
	for i := range values {
		if p.spikesAt > 0 && p.head.Step == p.spikesAt {
			values[i] *= 100
		}
	}
}

// requireExcluded checks that all parts have been trained, and that exactly some peers have failed their audits.
func (n *network) requireExcluded(names ...protocol.Peer) {
	n.t.Helper()
	n.requireMissed(0)
	for _, p := range n.peers {
		excluded := p.Report().Excluded
		isRight := len(excluded) == len(names) && p.record.HasFailed == (len(names) > 0)
		for _, name := range names {
			isRight = isRight && excluded[name].Outcome == audit.Differs
		}
		if !isRight {
			n.t.Errorf("%s has the record %+v, and has seen %v excluded; want %v", p.name, p.record, excluded, names)
		}
	}
}

// requireNeverCounted checks that only one peer has failed its audits, and that no sum has had its gradient.
func (n *network) requireNeverCounted(name protocol.Peer, when string) {
	n.t.Helper()
	n.requireExcluded(name)
	if spoiled := n.peers[0].record.Spoiled; spoiled != (audit.Span{}) {
		n.t.Errorf("%s: %s has contributed to %+v", when, name, spoiled)
	}
}

func TestHealthyPeersAreAuditedAtTheStartAndThenRegularly(t *testing.T) {
	n := auditedNetwork(t, 1, 3, RepeatsPiece)
	n.run()
	n.requireExcluded()
	for _, p := range n.peers {
		if r := p.record; r.Audits < 2 || r.Audits > 2+testSteps/minAuditGap || r != (audit.Record{Audits: p.samples}) {
			t.Errorf("%s has given %d samples, and has the record %+v", p.name, p.samples, r)
		}
	}
}

func TestAnAuditThatTakesAWholeBatchWaitsForItsBudget(t *testing.T) {
	n := auditedNetwork(t, 1, 3, TrainsWhole)
	n.run()
	n.requireExcluded()
	if r := n.peers[0].record; r != (audit.Record{Audits: 1}) {
		t.Errorf("the record is %+v", r)
	}
}

func TestAPeerWithAnotherModelNeverCounts(t *testing.T) {
	for _, method := range []Auditing{RepeatsPiece, TrainsWhole} {
		for peers := 2; peers <= 4; peers++ {
			n := auditedNetwork(t, uint64(peers), peers, method)
			n.peers[1].model = 1
			n.run()
			n.requireNeverCounted("p1", fmt.Sprintf("%s with %d peers", method, peers))
		}
	}
}

func TestTheRecordNamesTheStepsOfALateFault(t *testing.T) {
	for wrong := range 3 { // one of them leads, and one speaks
		n := auditedNetwork(t, 2, 3, RepeatsPiece)
		p := n.peers[wrong]
		p.model, p.wrongFrom = 1, 5
		n.run()
		n.requireExcluded(p.name)
		s := n.peers[0].record.Spoiled
		if s.First == 0 || s.First > p.wrongFrom+1 || s.Last <= p.wrongFrom || s.Last == testSteps {
			t.Errorf("%s may have spoiled %+v", p.name, s)
		}
	}
}

func TestOneDifferenceExcludesNoPeer(t *testing.T) {
	n := auditedNetwork(t, 1, 2, RepeatsPiece)
	n.peers[1].model, n.peers[1].wrongUntil = 1, 1
	n.run()
	n.requireExcluded()
	if r := n.peers[0].record; r.IsDoubted || r.Unchecked > 0 {
		t.Errorf("the record is %+v", r)
	}
}

func TestAPeerWithOtherDataStopsCounting(t *testing.T) {
	n := auditedNetwork(t, 1, 2, RepeatsPiece)
	n.when(func() bool { return n.peers[1].head.Step == 4 }, func() { n.peers[1].batch = []float32{2} })
	n.run()
	n.requireExcluded("p1")
	if fault := n.peers[0].Report().Excluded["p1"]; fault.Subject != audit.Data {
		t.Errorf("the fault is %+v", fault)
	}
}

func TestOtherPeersTrainThePortionOfAnOutlier(t *testing.T) {
	n := auditedNetwork(t, 1, 3, RepeatsPiece)
	n.peers[2].spikesAt = 5
	n.run()
	n.requireExcluded() // which also finds a part that has counted 100 times
}

func TestARunWithoutAClearModelEndsBeforeItsFirstStep(t *testing.T) {
	for want, models := range map[string][3]int{"each of the 3 hosts": {0, 1, 2}, "the first host differs": {1, 0, 0}} {
		n := auditedNetwork(t, 1, 3, RepeatsPiece)
		for i, p := range n.peers {
			p.model = models[i]
		}
		n.run()
		for _, p := range n.peers {
			if !strings.HasPrefix(p.stopped, want) || p.head.Step > 0 {
				t.Errorf("%s ends at step %d with %q, want %q", p.name, p.head.Step, p.stopped, want)
			}
		}
	}
}

func TestAFirstHostWithTheRightLossAndAWrongGradientIsOutvoted(t *testing.T) {
	n := auditedNetwork(t, 1, 3, RepeatsPiece)
	n.peers[0].model, n.peers[0].hasSameLoss = 1, true
	n.run()
	n.requireExcluded("p0")
}

func TestAnExcludedPeerDoesNotTrainOnByItself(t *testing.T) {
	n := auditedNetwork(t, 1, 2, RepeatsPiece)
	p := n.peers[1]
	p.model = 1
	n.when(func() bool { return p.head.Step == 10 }, func() {
		n.kill(n.peers[0])
		n.after(protocol.Second, func() { n.step(p, View{Training: true}) })
	})
	if n.run(); !strings.HasPrefix(p.stopped, "only this peer is left") || p.head.Step > 11 {
		t.Errorf("it ends at step %d with %q", p.head.Step, p.stopped)
	}
}

func TestSumsWithATrainerOfAnEarlierReleaseAreUnchecked(t *testing.T) {
	n := auditedNetwork(t, 1, 2, RepeatsPiece)
	n.peers[1].offer.Audits = ""
	n.run()
	n.requireExcluded()
	if r := n.peers[0].record; r.Audits > 0 || r.Unchecked < testSteps/2 {
		t.Errorf("the record is %+v", r)
	}
}

func TestNoFaultOfTheNetworkFailsAnAudit(t *testing.T) {
	for seed := range testkit.Scale[uint64](12, 1000) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			method := []Auditing{RepeatsPiece, RepeatsPiece, TrainsWhole}[seed%3]
			n := auditedNetwork(t, seed, 2+int(seed/3%4), method)
			const faults = 5
			n.drawFaults(faults, 6*protocol.Second, 5*protocol.Second)
			if n.run(); method == RepeatsPiece {
				n.requireMissed(0)
			} else {
				n.requireMissed(faults * testParts)
			}
			n.requireNoVoteExpired()
			if r := n.peers[0].record; r.HasFailed || r.IsDoubted {
				t.Errorf("the record is %+v", r)
			}
		})
	}
}

// The run's clock would otherwise take the short time of a shared step for this peer's speed.
func TestAPeerThatIsExcludedBeforeItHasTimedATaskSeemsNoFasterThanTheOthers(t *testing.T) {
	n := auditedNetwork(t, 1, 3, RepeatsPiece)
	wrong := n.peers[1]
	wrong.model, wrong.isUntimed = 1, true
	var got, want protocol.Duration
	n.when(func() bool { return wrong.head.Step == testSteps/2 }, func() {
		got, want = wrong.WholeStep(), min(n.peers[0].WholeStep(), n.peers[2].WholeStep())
	})
	n.run()
	n.requireExcluded("p1")
	if got != want || want == 0 {
		t.Errorf("its whole step takes %v, want %v", got, want)
	}
}
