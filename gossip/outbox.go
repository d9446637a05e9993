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
	// maxInFlight bounds unacknowledged estimates. With two, one is in transit while the next is written; more
	// would only grow stale in the buffers of a slow link.
	maxInFlight = 2
	// outboxEstimates bounds the queue of non-replaceable estimates, and outboxMessages that of other messages.
	outboxEstimates = 8
	outboxMessages  = 1024
)

// outgoing is a queued or unacknowledged message.
type outgoing struct {
	message consensus.Message
	seq     uint64 // set for estimates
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

// outbox holds a session's outgoing messages in two FIFO queues, so that small messages do not wait behind
// estimates.
type outbox struct {
	mu        sync.Mutex
	estimates sendQueue
	messages  sendQueue
	inFlight  []outgoing // estimates written and not acknowledged
	closed    bool
}

type sendQueue struct {
	items []outgoing
	ready chan struct{} // signalled when an item may be ready to send
}

func newOutbox() *outbox {
	return &outbox{estimates: sendQueue{ready: make(chan struct{}, 1)}, messages: sendQueue{ready: make(chan struct{}, 1)}}
}

// put queues a message and returns the one that it dropped, if any, with the reason. If full is set, the neighbour
// is not reading and the caller must end the session.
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

// takeMessage dequeues the next message that is not an estimate.
func (o *outbox) takeMessage() (outgoing, bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.messages.items) == 0 {
		return outgoing{}, false
	}
	return o.messages.take(), true
}

// takeEstimate dequeues the next estimate and marks it as in flight, if the window allows.
func (o *outbox) takeEstimate() (outgoing, bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.estimates.items) == 0 || len(o.inFlight) >= maxInFlight {
		return outgoing{}, false
	}
	out := o.estimates.take()
	o.inFlight = append(o.inFlight, out)
	return out, true
}

// ack removes and returns the in-flight estimate with the given sequence number.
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

// empty reports whether all estimates have been acknowledged.
func (o *outbox) empty() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.estimates.items)+len(o.inFlight) == 0
}

// close empties the outbox and returns the unacknowledged estimates in order.
func (o *outbox) close() []outgoing {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed = true
	undelivered := append(o.inFlight, o.estimates.items...)
	o.messages.items, o.estimates.items, o.inFlight = nil, nil, nil
	return undelivered
}
