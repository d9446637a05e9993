package gossip

import (
	"testing"
	"time"

	"github.com/starling-ml/starling/consensus"
)

func TestQueueReplacesAndSeals(t *testing.T) {
	q := newEventQueue()
	put := func(seq uint64) bool {
		return q.replace(latestEstimate("p"), func(Event) Event { return Delivered{Seq: seq} })
	}
	if put(1) || !put(2) {
		t.Error("the first replaced something, or the second nothing")
	}
	q.seal(latestEstimate("p"))
	q.put(Down{Peer: "p"})
	if put(3) || !put(4) {
		t.Error("an event was replaced across a seal")
	}
	for _, want := range []Event{Delivered{Seq: 2}, Down{Peer: "p"}, Delivered{Seq: 4}} {
		if got, ok := q.next(); !ok || got != want {
			t.Errorf("%+v, want %+v", got, want)
		}
	}
	if put(5) {
		t.Error("an event that was taken is replaced")
	}
	q.close()
	if _, ok := q.next(); ok {
		t.Error("a closed queue gives events")
	}
}

func TestQueueQuotaIsPerNeighbour(t *testing.T) {
	q := newEventQueue()
	full := quota{peer: "p", bulk: true}
	for range maxQueuedBulk {
		q.reserve(t.Context(), full)
		q.putReserved(Delivered{}, full)
	}
	if !q.reserve(t.Context(), quota{peer: "p"}) || !q.reserve(t.Context(), quota{peer: "q", bulk: true}) {
		t.Error("closed")
	}
	passed := make(chan bool)
	go func() { passed <- q.reserve(t.Context(), full) }()
	select {
	case <-passed:
		t.Fatal("reserve exceeded the quota")
	case <-time.After(20 * time.Millisecond):
	}
	q.next()
	if !<-passed {
		t.Error("closed")
	}
	go func() { passed <- q.reserve(t.Context(), full) }()
	q.close()
	if <-passed {
		t.Error("a closed queue granted a slot")
	}
}

func TestQueueCapacity(t *testing.T) {
	q := newEventQueue()
	for range maxQueuedEvents {
		q.put(Down{})
	}
	passed := make(chan bool)
	go func() { passed <- q.awaitCapacity() }()
	q.next()
	if !<-passed {
		t.Error("no room after an event was taken")
	}
	q.close()
	if q.put(Down{}); q.awaitCapacity() {
		t.Error("a closed queue has room")
	}
}

func TestACompactAnswerOccupiesItsDecodedSize(t *testing.T) {
	in := Inbound{Message: consensus.Fragment{Data: make([]byte, 8000)}, Bytes: 1100}
	if got := (quota{bulk: true}).weight(in); got != 8000 {
		t.Errorf("it counts as %d bytes", got)
	}
}
