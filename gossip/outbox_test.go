package gossip

import (
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
)

func TestOutboxKeepsOrder(t *testing.T) {
	o := newOutbox()
	put := func(m consensus.Message, replace bool) (*outgoing, UndeliveredReason) {
		dropped, reason, full := o.put(newOutgoing(m, replace))
		if full {
			t.Error("full")
		}
		return dropped, reason
	}
	put(estimate(1), true)
	put(consensus.Intent{Round: 1}, true) // replace applies only to estimates
	if dropped, reason := put(estimate(2), true); dropped == nil || dropped.seq != 1 || reason != Replaced {
		t.Errorf("dropped %+v, %s", dropped, reason)
	}
	put(consensus.Intent{Round: 2}, false)
	put(estimate(3), false)
	if dropped, _ := put(estimate(4), true); dropped == nil || dropped.seq != 2 {
		t.Errorf("dropped %+v", dropped)
	}
	put(consensus.Intent{Round: 3}, false)
	var estimates, rounds []uint64
	for l, ok := o.takeBulk(); ok; l, ok = o.takeBulk() {
		estimates = append(estimates, l.seq)
	}
	for l, ok := o.takeMessage(); ok; l, ok = o.takeMessage() {
		rounds = append(rounds, l.message.(consensus.Intent).Round)
	}
	if !slices.Equal(estimates, []uint64{3, 4}) || !slices.Equal(rounds, []uint64{1, 2, 3}) {
		t.Errorf("taken estimates %v and messages %v", estimates, rounds)
	}
}

func TestOutboxWindow(t *testing.T) {
	o := newOutbox()
	for seq := uint64(1); seq <= outboxEstimates; seq++ {
		o.put(newOutgoing(estimate(seq), false))
	}
	dropped, reason, _ := o.put(newOutgoing(estimate(99), false))
	if dropped == nil || dropped.seq != 99 || reason != Overflow {
		t.Errorf("dropped %+v, %s", dropped, reason)
	}
	for seq := uint64(1); seq <= maxInFlight; seq++ {
		if l, ok := o.takeBulk(); !ok || l.seq != seq {
			t.Errorf("took %+v, want %d", l, seq)
		}
	}
	if l, ok := o.takeBulk(); ok {
		t.Errorf("took %+v beyond the window", l)
	}
	if _, ok := o.ack(99); ok {
		t.Error("acknowledged an estimate that was not in flight")
	}
	if l, ok := o.ack(1); !ok || l.seq != 1 {
		t.Errorf("acknowledged %+v", l)
	}
	if l, ok := o.takeBulk(); !ok || l.seq != maxInFlight+1 {
		t.Errorf("took %+v", l)
	}
	o.put(newOutgoing(consensus.Intent{}, false))
	left := o.close()
	if len(left) != outboxEstimates-1 || left[0].seq != 2 || left[len(left)-1].seq != outboxEstimates {
		t.Errorf("left %+v", left)
	}
	if dropped, reason, _ := o.put(newOutgoing(estimate(100), true)); dropped == nil || reason != LinkDown {
		t.Errorf("a closed outbox took an estimate: %+v, %s", dropped, reason)
	}
}

func TestOutboxWindowInBytes(t *testing.T) {
	for want, message := range map[int]consensus.Message{
		1:  consensus.Estimate{Params: make([]float32, windowBytes/4)},
		16: testFragment(protocol.FragmentPart, 0, make([]byte, windowBytes/16)),
	} {
		o := newOutbox()
		for range want + 1 {
			o.put(newOutgoing(message, false))
			o.takeBulk()
		}
		if len(o.inFlight) != want || o.inFlight[0].message != nil {
			t.Errorf("%T: %d in flight, want %d without their data", message, len(o.inFlight), want)
		}
		o.ack(0)
		if _, ok := o.takeBulk(); !ok {
			t.Errorf("%T: an acknowledgement did not open the window", message)
		}
	}
}
