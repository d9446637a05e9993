package gossip

import (
	"slices"
	"sync"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

const (
	// maxInFlight bounds unacknowledged estimates. With two, one is in transit while the next is written; more
	// would only grow stale in the buffers of a slow link.
	maxInFlight = 2
	// windowBytes is the amount of unacknowledged data at which a link stops sending. It fills 1 Gbit/s at a round
	// trip of 130 ms.
	windowBytes = 16 << 20
	// outboxEstimates bounds the queue of non-replaceable estimates.
	outboxEstimates = 8
	// outboxFragments bounds the queued fragments with data, of which there are three kinds, and also those in flight.
	outboxFragments = 3 * protocol.MaxFragments
	// outboxMessages bounds the queue of control messages. It holds two full bursts of the six kinds without data.
	outboxMessages = 2 * 6 * protocol.MaxFragments
)

// outgoing is a queued or unacknowledged message.
type outgoing struct {
	message consensus.Message // nil in flight, so that a written message can be freed
	queued  time.Time

	bulk    bool // see consensus.Bulk; the fields below apply only if it is set
	seq     uint64
	bytes   int
	replace bool
}

func newOutgoing(message consensus.Message, replace bool) outgoing {
	_, estimate := message.(consensus.Estimate)
	out := outgoing{message: message, queued: time.Now(), bytes: wire.BulkSize(message), replace: replace && estimate}
	out.seq, out.bulk = consensus.Bulk(message)
	return out
}

// limits returns how many bulk messages of this type may be queued and in flight.
func (out outgoing) limits() (queued, inFlight int) {
	if _, ok := out.message.(consensus.Fragment); ok {
		return outboxFragments, outboxFragments
	}
	return outboxEstimates, maxInFlight
}

func (out outgoing) frame() wire.Frame {
	return wire.Frame{
		Message: out.message,
		Age:     consensus.Duration(max(time.Since(out.queued), 0)),
		Replace: out.replace,
	}
}

// outbox holds a session's outgoing messages in two FIFO queues, so that small messages do not wait behind
// bulk messages.
type outbox struct {
	mu       sync.Mutex
	bulk     sendQueue
	messages sendQueue
	inFlight []outgoing // bulk messages written and not acknowledged
	unacked  int        // bytes in inFlight
	closed   bool
}

type sendQueue struct {
	items []outgoing
	ready chan struct{} // signalled when an item may be ready to send
}

func newOutbox() *outbox {
	return &outbox{bulk: sendQueue{ready: make(chan struct{}, 1)}, messages: sendQueue{ready: make(chan struct{}, 1)}}
}

// put queues a message and returns the one that it dropped, if any, with the reason. If full is set, the neighbour
// is not reading and the caller must end the session.
func (o *outbox) put(out outgoing) (dropped *outgoing, reason UndeliveredReason, full bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch limit, _ := out.limits(); {
	case o.closed:
		return &out, LinkDown, false
	case !out.bulk:
		full = len(o.messages.items) >= outboxMessages
		o.messages.add(out)
		return nil, "", full
	case out.replace:
		if i := slices.IndexFunc(o.bulk.items, func(old outgoing) bool { return old.replace }); i >= 0 {
			old := o.bulk.items[i]
			o.bulk.items = slices.Delete(o.bulk.items, i, i+1)
			o.bulk.add(out)
			return &old, Replaced, false
		}
	case len(o.bulk.items) >= limit:
		return &out, Overflow, false
	}
	o.bulk.add(out)
	return nil, "", false
}

func (q *sendQueue) add(out outgoing) {
	q.items = append(q.items, out)
	transport.Signal(q.ready)
}

func (q *sendQueue) take() outgoing {
	out := q.items[0]
	q.items[0] = outgoing{}
	q.items = q.items[1:]
	return out
}

// takeMessage dequeues the next control message.
func (o *outbox) takeMessage() (outgoing, bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.messages.items) == 0 {
		return outgoing{}, false
	}
	return o.messages.take(), true
}

// takeBulk dequeues the next bulk message and marks it as in flight, if the window allows.
func (o *outbox) takeBulk() (outgoing, bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.bulk.items) == 0 || o.unacked >= windowBytes {
		return outgoing{}, false
	}
	if _, limit := o.bulk.items[0].limits(); len(o.inFlight) >= limit {
		return outgoing{}, false
	}
	out := o.bulk.take()
	o.inFlight = append(o.inFlight, out)
	o.inFlight[len(o.inFlight)-1].message = nil
	o.unacked += out.bytes
	return out, true
}

// ack removes and returns the in-flight message with the given sequence number.
func (o *outbox) ack(seq uint64) (outgoing, bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	i := slices.IndexFunc(o.inFlight, func(out outgoing) bool { return out.seq == seq })
	if i < 0 {
		return outgoing{}, false
	}
	out := o.inFlight[i]
	o.inFlight = slices.Delete(o.inFlight, i, i+1)
	o.unacked -= out.bytes
	transport.Signal(o.bulk.ready)
	return out, true
}

// empty reports whether all bulk messages have been acknowledged.
func (o *outbox) empty() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.bulk.items)+len(o.inFlight) == 0
}

// close empties the outbox and returns the unacknowledged bulk messages in order.
func (o *outbox) close() []outgoing {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed = true
	undelivered := append(o.inFlight, o.bulk.items...)
	o.messages.items, o.bulk.items, o.inFlight = nil, nil, nil
	return undelivered
}
