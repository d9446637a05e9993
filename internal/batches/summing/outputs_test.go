package summing

import (
	"bytes"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

// dividingCalls returns a network whose trainers divide calls.
func dividingCalls(t *testing.T, peers int) *network {
	t.Helper()
	n := newNetwork(t, 1, peers, true)
	for _, p := range n.peers {
		p.offer.MicroBatches, p.offer.Rows, p.offer.Splits, p.offer.Calls = 1, testParts, true, true
	}
	return n
}

// answer is one Outputs, and the time for which the trainer has waited.
type answer struct {
	outputs Outputs
	waited  protocol.Duration
}

// exchange lets a trainer ask for the outputs of all others, and records the answer.
func (n *network) exchange(p *testPeer, key uint64, data []byte, then func(answer)) {
	e, began := Exchange{CallID: CallID{Step: testSteps, Key: key}, Data: data}, n.now
	for _, q := range filter(n.peers, func(q *testPeer) bool { return q != p }) {
		e.From = append(e.From, q.self.id)
	}
	p.onOutputs = func(o Outputs) { then(answer{o, n.now.Sub(began)}) }
	n.step(p, e)
}

func TestATrainerGetsTheOutputsThatArriveAndWaitsOnlyForThoseThatMay(t *testing.T) {
	long := bytes.Repeat([]byte("rows"), maxPayload) // it has several pieces
	limit := testParts*partTime + minDelay
	for name, c := range map[string]struct {
		other   func(n *network, q *testPeer)
		want    []byte
		atLeast protocol.Duration
		atMost  protocol.Duration
	}{
		"punctual":        {func(n *network, q *testPeer) { n.exchange(q, 1, long, func(answer) {}) }, long, 0, partTime},
		"at another call": {func(n *network, q *testPeer) { n.exchange(q, 9, long, func(answer) {}) }, nil, 0, partTime},
		"dead":            {(*network).kill, nil, 0, partTime},
		"late":            {func(*network, *testPeer) {}, nil, limit / 2, 2 * limit},
	} {
		t.Run(name, func(t *testing.T) {
			n := dividingCalls(t, 2)
			p, q := n.peers[0], n.peers[1]
			var answers []answer
			n.when(func() bool { return p.head.Step == testSteps/2 }, func() {
				c.other(n, q)
				n.exchange(p, 1, nil, func(a answer) {
					answers = append(answers, a)
					if c.want == nil {
						n.exchange(p, 2, nil, func(a answer) { answers = append(answers, a) })
					}
				})
			})
			n.run()
			first := answers[0]
			if !bytes.Equal(first.outputs[0], c.want) || first.waited < c.atLeast || first.waited > c.atMost {
				t.Errorf("it has got %d bytes after %v", len(first.outputs[0]), first.waited)
			}
			if name == "late" && answers[1].waited > 0 {
				t.Errorf("it has waited for a late peer again, for %v", answers[1].waited)
			}
		})
	}
}

func TestEachTrainerLearnsTheCutsAndABackupTrainsOneWhole(t *testing.T) {
	n := dividingCalls(t, 3)
	late := n.peers[2]
	n.when(func() bool { return late.head.Step == testSteps/2 }, func() { late.delay = 20 * partTime })
	n.run()
	n.requireMissed(0)
	backups := 0
	for _, p := range n.peers {
		for _, i := range filter(p.tasks, func(i Instruction) bool { return !i.Spare }) {
			at := slices.IndexFunc(i.Cuts, func(c Cut) bool { return c.Range == i.Task })
			if at < 0 {
				t.Fatalf("%s has the task %v, which is none of %v", p.name, i.Task, i.Cuts)
			}
			backups += numberOf(!i.Cuts[at].IsOwn)
		}
	}
	if backups == 0 {
		t.Error("no peer has trained the rows of the late one")
	}
}

func TestNoSumHasGradientsOfDifferentDivisions(t *testing.T) {
	n := dividingCalls(t, 3)
	for i, p := range n.peers {
		p.divided = 1 + uint32(i/2)
	}
	n.run()
	n.requireMissed(0)
	for _, r := range n.peers[0].log.records {
		if workers := r.Plan.workers(); len(workers) > 1 && slices.Contains(workers, n.peers[2].self.id) {
			t.Errorf("step %d has the terms %v", r.Parent.Step, r.Plan.Terms)
		}
	}
	if len(n.peers[0].log.records) == 0 {
		t.Error("the log is empty")
	}
}

func TestOutputsWithAGapOrBeyondTheLimitAreDropped(t *testing.T) {
	o, id := outputs{complete: map[CallID][]byte{}}, CallID{Key: 1}
	o.receive(Output{CallID: id, Size: 3, Data: []byte("a")})
	o.receive(Output{CallID: id, Size: 3, Offset: 2, Data: []byte("c")})
	if data := o.take(id); data != nil {
		t.Errorf("it has kept %q", data)
	}
	for key := range uint64(2 * maxKept / outputOverhead) {
		o.receive(Output{CallID: CallID{Key: key}, Size: 1, Data: []byte("a")})
	}
	if o.bytes > maxKept || len(o.complete) > maxKept/outputOverhead {
		t.Errorf("it keeps %d outputs, which count as %d bytes", len(o.complete), o.bytes)
	}
}

func TestARestartedTrainerTakesAStateInPlaceOfManySumsIfItCanSkip(t *testing.T) {
	for total, loads := range map[uint64]int{0: 0, testSteps: 1} {
		n := dividingCalls(t, 2)
		for _, p := range n.peers {
			p.offer.Total = total
		}
		p := n.peers[1]
		p.restartsAt = testSteps / 2
		p.isSeeded = true
		n.run()
		if p.actions[Load] != loads {
			t.Errorf("with a total of %d, it has had %v", total, p.actions)
		}
	}
}
