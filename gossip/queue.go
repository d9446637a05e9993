package gossip

import (
	"context"
	"slices"
	"sync"

	"golang.org/x/sync/semaphore"

	"github.com/starling-ml/starling/consensus"
)

// Limits on the queued Inbound events of each neighbour.
const (
	maxQueuedBulk     = 4   // non-replaceable bulk messages
	maxQueuedMessages = 256 // other messages
)

// maxQueuedBytes bounds the non-replaceable bulk messages of all neighbours together. A larger one is queued alone.
const maxQueuedBytes = 16 << 20

// eventQueue buffers events, in order, for the reader of Mesh.Events. A link reserves a slot before it adds a
// message, so one neighbour cannot fill the queue.
type eventQueue struct {
	mu      sync.Mutex
	changed *sync.Cond
	items   []*item
	keyed   map[any]*item
	used    map[quota]int
	bytes   *semaphore.Weighted // of maxQueuedBytes; granted in FIFO order
	closed  bool
}

// quota identifies a neighbour's slots for bulk or for control messages.
type quota struct {
	peer consensus.Peer
	bulk bool
}

func (slot quota) limit() int {
	if slot.bulk {
		return maxQueuedBulk
	}
	return maxQueuedMessages
}

// weight returns the part of maxQueuedBytes that an event in this slot occupies.
func (slot quota) weight(in Inbound) int64 {
	if !slot.bulk {
		return 0
	}
	f, _ := in.Message.(consensus.Fragment) // a compact answer has grown
	return int64(min(max(in.Bytes, cap(f.Data)), maxQueuedBytes))
}

type item struct {
	event Event
	key   any   // if not nil, a later event with the same key replaces this one
	quota quota // zero unless a slot was reserved
}

func newEventQueue() *eventQueue {
	q := &eventQueue{keyed: map[any]*item{}, used: map[quota]int{}, bytes: semaphore.NewWeighted(maxQueuedBytes)}
	q.changed = sync.NewCond(&q.mu)
	return q
}

// reserve blocks until it can take a slot. It returns false if the queue is closed or ctx ends first.
func (q *eventQueue) reserve(ctx context.Context, slot quota) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.used[slot] >= slot.limit() && !q.closed {
		if ctx.Err() != nil {
			return false
		}
		stop := context.AfterFunc(ctx, func() { q.release(quota{}) }) // only wakes the waiters
		q.changed.Wait()
		stop()
	}
	q.used[slot]++
	return !q.closed
}

// maxQueuedEvents is the queue length at which links stop coming up.
const maxQueuedEvents = 4096

// awaitCapacity blocks while the queue is full, so that flapping links cannot grow it while the reader is stuck. It
// returns false if the queue is closed.
func (q *eventQueue) awaitCapacity() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.items) >= maxQueuedEvents && !q.closed {
		q.changed.Wait()
	}
	return !q.closed
}

// release frees a reserved slot.
func (q *eventQueue) release(slot quota) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.free(slot)
	q.changed.Broadcast()
}

func (q *eventQueue) free(slot quota) {
	if slot == (quota{}) {
		return
	}
	q.used[slot]--
	if q.used[slot] == 0 {
		delete(q.used, slot)
	}
}

// put appends an event without blocking. The reader's own requests and the number of links bound such events.
func (q *eventQueue) put(event Event) { q.putReserved(event, quota{}) }

// putReserved appends an event in a reserved slot.
func (q *eventQueue) putReserved(event Event, slot quota) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.items = append(q.items, &item{event: event, quota: slot})
	q.changed.Broadcast()
}

// replace replaces the queued event that has this key with merge's result. If there is none, it appends merge(nil).
func (q *eventQueue) replace(key any, merge func(waiting Event) Event) (replaced bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if it, ok := q.keyed[key]; ok {
		it.event = merge(it.event)
		return true
	}
	it := &item{event: merge(nil), key: key}
	q.items = append(q.items, it)
	q.keyed[key] = it
	q.changed.Broadcast()
	return false
}

// seal makes the queued event with this key irreplaceable.
func (q *eventQueue) seal(key any) {
	q.mu.Lock()
	defer q.mu.Unlock()
	delete(q.keyed, key)
}

// next blocks until it can dequeue an event. It returns false if the queue is closed.
func (q *eventQueue) next() (Event, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.items) == 0 && !q.closed {
		q.changed.Wait()
	}
	if q.closed {
		return nil, false
	}
	it := q.items[0]
	q.items = slices.Delete(q.items, 0, 1)
	if q.keyed[it.key] == it {
		delete(q.keyed, it.key)
	}
	q.free(it.quota)
	if in, ok := it.event.(Inbound); ok {
		q.bytes.Release(it.quota.weight(in))
	}
	q.changed.Broadcast()
	return it.event, true
}

// close unblocks all waiters.
func (q *eventQueue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.changed.Broadcast()
}
