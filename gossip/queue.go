package gossip

import (
	"slices"
	"sync"

	"github.com/starling-ml/starling/consensus"
)

// Bounds of what waits for the reader of Events, for each neighbour.
const (
	maxQueuedEstimates = 4   // that may not be replaced
	maxQueuedMessages  = 256 // of all other kinds
)

// eventQueue holds events for the one reader of Mesh.Events, in order. Whoever adds on behalf of a
// neighbour reserves a place first, which holds up that neighbour alone.
type eventQueue struct {
	mu      sync.Mutex
	changed *sync.Cond
	items   []*item
	keyed   map[any]*item
	used    map[quota]int
	closed  bool
}

// quota is one of the two bounded shares of a neighbour.
type quota struct {
	peer     consensus.Peer
	estimate bool
}

func (slot quota) limit() int {
	if slot.estimate {
		return maxQueuedEstimates
	}
	return maxQueuedMessages
}

type item struct {
	event Event
	key   any   // not nil: a later event with the same key replaces this one
	quota quota // set when a place was reserved
}

func newEventQueue() *eventQueue {
	q := &eventQueue{keyed: map[any]*item{}, used: map[quota]int{}}
	q.changed = sync.NewCond(&q.mu)
	return q
}

// reserve blocks until p has room and takes it; false means that the queue was closed.
func (q *eventQueue) reserve(slot quota) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.used[slot] >= slot.limit() && !q.closed {
		q.changed.Wait()
	}
	q.used[slot]++
	return !q.closed
}

// maxQueuedEvents is the number of waiting events at which no link may come up any more.
const maxQueuedEvents = 4096

// awaitCapacity blocks while the queue is crowded; false means that the queue was closed. It keeps links
// that go up and down from filling the queue of a reader that is stuck.
func (q *eventQueue) awaitCapacity() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.items) >= maxQueuedEvents && !q.closed {
		q.changed.Wait()
	}
	return !q.closed
}

// release gives a reserved place back.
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

// put adds an event. It never blocks: the number of events without a key or a place is bounded by
// what the reader itself asks for and by the number of links.
func (q *eventQueue) put(event Event) { q.add(&item{event: event}) }

// putReserved adds an event in a place reserved before.
func (q *eventQueue) putReserved(event Event, slot quota) { q.add(&item{event: event, quota: slot}) }

func (q *eventQueue) add(it *item) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.items = append(q.items, it)
	q.changed.Broadcast()
}

// replace adds an event, or puts it in the place of a waiting one with the same key. merge makes the
// event from the waiting one, which is nil when there is none.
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

// seal lets the waiting event with this key stay as it is: later ones come after it.
func (q *eventQueue) seal(key any) {
	q.mu.Lock()
	defer q.mu.Unlock()
	delete(q.keyed, key)
}

// next blocks until there is an event and takes it; false means that the queue was closed.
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
	q.changed.Broadcast()
	return it.event, true
}

// close wakes everybody who waits.
func (q *eventQueue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.changed.Broadcast()
}
