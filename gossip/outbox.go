package gossip

import (
	"slices"
	"sync"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

const (
	// maxInFlight bounds estimates that were written and are not acknowledged. With two, one travels
	// while the other is written; more would only age in buffers on a slow link.
	maxInFlight = 2
	// outboxEstimates bounds queued estimates that may not be replaced, outboxMessages all others.
	outboxEstimates = 8
	outboxMessages  = 1024
)

// outgoing is a message on its way to a neighbour.
type outgoing struct {
	message consensus.Message
	seq     uint64 // of an estimate
	replace bool
	queued  time.Time
}

func newOutgoing(message consensus.Message, replace bool) outgoing {
	out := outgoing{message: message, queued: time.Now()}
	if estimate, ok := message.(consensus.Estimate); ok {
		out.seq, out.replace = estimate.Seq, replace
	}
	return out
}

func (out outgoing) isEstimate() bool {
	_, ok := out.message.(consensus.Estimate)
	return ok
}

func (out outgoing) frame() wire.Frame {
	return wire.Frame{
		Message: out.message,
		Age:     consensus.Duration(max(time.Since(out.queued), 0)),
		Replace: out.replace,
	}
}

// outbox holds what is to be sent in one session with a neighbour: estimates, and messages that do not wait
// behind them. Each of the two keeps its order.
type outbox struct {
	mu        sync.Mutex
	estimates sendQueue
	messages  sendQueue
	inFlight  []outgoing // estimates written and not acknowledged
	closed    bool
}

// sendQueue is one of the two queues.
type sendQueue struct {
	items []outgoing
	ready chan struct{} // gets a token when something may have become sendable
}

func newOutbox() *outbox {
	return &outbox{estimates: sendQueue{ready: make(chan struct{}, 1)}, messages: sendQueue{ready: make(chan struct{}, 1)}}
}

// put queues a letter. It returns the letter that had to make room, with the reason; full says that
// the neighbour does not take its messages and the link must go.
func (o *outbox) put(out outgoing) (dropped *outgoing, reason UndeliveredReason, full bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case o.closed:
		return &out, LinkDown, false
	case !out.isEstimate():
		full = len(o.messages.items) >= outboxMessages
		o.messages.add(out)
		return nil, "", full
	case out.replace:
		if i := slices.IndexFunc(o.estimates.items, func(old outgoing) bool { return old.replace }); i >= 0 {
			old := o.estimates.items[i]
			o.estimates.items = slices.Delete(o.estimates.items, i, i+1)
			o.estimates.add(out)
			return &old, Replaced, false
		}
	case len(o.estimates.items) >= outboxEstimates:
		return &out, Overflow, false
	}
	o.estimates.add(out)
	return nil, "", false
}

func (q *sendQueue) add(out outgoing) {
	q.items = append(q.items, out)
	transport.Signal(q.ready)
}

func (q *sendQueue) take() outgoing {
	out := q.items[0]
	q.items = slices.Delete(q.items, 0, 1)
	return out
}

// takeMessage returns the next letter that is no estimate.
func (o *outbox) takeMessage() (outgoing, bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.messages.items) == 0 || o.closed {
		return outgoing{}, false
	}
	return o.messages.take(), true
}

// takeEstimate returns the next estimate that may be written now. It is in flight from here on.
func (o *outbox) takeEstimate() (outgoing, bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.estimates.items) == 0 || len(o.inFlight) >= maxInFlight || o.closed {
		return outgoing{}, false
	}
	out := o.estimates.take()
	o.inFlight = append(o.inFlight, out)
	return out, true
}

// ack takes the estimate with this number out of flight.
func (o *outbox) ack(seq uint64) (outgoing, bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	i := slices.IndexFunc(o.inFlight, func(out outgoing) bool { return out.seq == seq })
	if i < 0 {
		return outgoing{}, false
	}
	out := o.inFlight[i]
	o.inFlight = slices.Delete(o.inFlight, i, i+1)
	transport.Signal(o.estimates.ready)
	return out, true
}

// empty tells whether all estimates were acknowledged.
func (o *outbox) empty() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.estimates.items)+len(o.inFlight) == 0
}

// close returns all estimates that will not be acknowledged, in the order in which they were sent.
func (o *outbox) close() []outgoing {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed = true
	undelivered := append(o.inFlight, o.estimates.items...)
	o.messages.items, o.estimates.items, o.inFlight = nil, nil, nil
	return undelivered
}
