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
	// inFlight bounds estimates that were written and are not acknowledged. With two, one travels
	// while the other is written; more would only age in buffers on a slow link.
	inFlight = 2
	// outboxEstimates bounds queued estimates that may not be replaced, outboxMessages all others.
	outboxEstimates = 8
	outboxMessages  = 1024
)

// letter is a message on its way to a neighbour.
type letter struct {
	message consensus.Message
	seq     uint64 // of an estimate
	replace bool
	queued  time.Time
}

func newLetter(message consensus.Message, replace bool) letter {
	l := letter{message: message, queued: time.Now()}
	if estimate, ok := message.(consensus.Estimate); ok {
		l.seq, l.replace = estimate.Seq, replace
	}
	return l
}

func (l letter) estimate() bool {
	_, ok := l.message.(consensus.Estimate)
	return ok
}

func (l letter) frame() wire.Frame {
	return wire.Frame{
		Message: l.message,
		Age:     consensus.Duration(max(time.Since(l.queued), 0)),
		Replace: l.replace,
	}
}

// outbox holds what is to be sent in one session with a neighbour: estimates, and messages that do not wait
// behind them. Each of the two keeps its order.
type outbox struct {
	mu        sync.Mutex
	estimates tray
	messages  tray
	flying    []letter // estimates written and not acknowledged
	closed    bool
}

// tray is one of the two queues.
type tray struct {
	letters []letter
	ready   chan struct{} // gets a token when something may have become sendable
}

func newOutbox() *outbox {
	return &outbox{estimates: tray{ready: make(chan struct{}, 1)}, messages: tray{ready: make(chan struct{}, 1)}}
}

// put queues a letter. It returns the letter that had to make room, with the reason; full says that
// the neighbour does not take its messages and the link must go.
func (o *outbox) put(l letter) (dropped *letter, reason UndeliveredReason, full bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case o.closed:
		return &l, LinkDown, false
	case !l.estimate():
		full = len(o.messages.letters) >= outboxMessages
		o.messages.add(l)
		return nil, "", full
	case l.replace:
		if i := slices.IndexFunc(o.estimates.letters, func(old letter) bool { return old.replace }); i >= 0 {
			old := o.estimates.letters[i]
			o.estimates.letters = slices.Delete(o.estimates.letters, i, i+1)
			o.estimates.add(l)
			return &old, Replaced, false
		}
	case len(o.estimates.letters) >= outboxEstimates:
		return &l, Overflow, false
	}
	o.estimates.add(l)
	return nil, "", false
}

func (t *tray) add(l letter) {
	t.letters = append(t.letters, l)
	transport.Signal(t.ready)
}

func (t *tray) take() letter {
	l := t.letters[0]
	t.letters = slices.Delete(t.letters, 0, 1)
	return l
}

// takeMessage returns the next letter that is no estimate.
func (o *outbox) takeMessage() (letter, bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.messages.letters) == 0 || o.closed {
		return letter{}, false
	}
	return o.messages.take(), true
}

// takeEstimate returns the next estimate that may be written now. It is in flight from here on.
func (o *outbox) takeEstimate() (letter, bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.estimates.letters) == 0 || len(o.flying) >= inFlight || o.closed {
		return letter{}, false
	}
	l := o.estimates.take()
	o.flying = append(o.flying, l)
	return l, true
}

// landed takes the estimate with this number out of flight.
func (o *outbox) landed(seq uint64) (letter, bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	i := slices.IndexFunc(o.flying, func(l letter) bool { return l.seq == seq })
	if i < 0 {
		return letter{}, false
	}
	l := o.flying[i]
	o.flying = slices.Delete(o.flying, i, i+1)
	transport.Signal(o.estimates.ready)
	return l, true
}

// empty tells whether all estimates were acknowledged.
func (o *outbox) empty() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.estimates.letters)+len(o.flying) == 0
}

// close returns all estimates that will not be acknowledged, in the order in which they were sent.
func (o *outbox) close() []letter {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed = true
	undelivered := append(o.flying, o.estimates.letters...)
	o.messages.letters, o.estimates.letters, o.flying = nil, nil, nil
	return undelivered
}
