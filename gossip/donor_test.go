package gossip

import (
	"fmt"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/wire"
)

// TestTurnsOfJoiners fills a donor and looks who comes next when places become free.
func TestTurnsOfJoiners(t *testing.T) {
	t.Parallel()
	const again = time.Second
	d := donations{serving: map[peer.ID]bool{}}
	now := time.Unix(0, 0)
	ask := func(who string, want time.Duration) {
		t.Helper()
		if wait := d.admit(peer.ID(who), again, now); wait != want {
			t.Errorf("%s is told to wait %v, want %v", who, wait, want)
		}
	}
	for i := range mostJoiners {
		ask(fmt.Sprint("served", i), 0)
	}
	ask("served0", again) // a second stream
	ask("slow", again)
	ask("fast", again)
	d.end("served1")
	ask("fast", again) // it is slow's turn
	ask("newest", again)
	ask("slow", 0)
	ask("newest", again)
	d.end("slow")
	now = now.Add(5 * again) // whoever waited has not asked again
	ask("late", 0)
	for i := range 2 * mostWaiting {
		ask(fmt.Sprint("flood", i), again)
	}
	if len(d.waiting) > mostWaiting {
		t.Errorf("%d wait", len(d.waiting))
	}
}

// TestNobodyIsServedForEver lets a joiner ask for the same part again and again: its place is for others at some time.
func TestNobodyIsServedForEver(t *testing.T) {
	t.Parallel()
	a := newPeer(t, "a")
	state := consensus.Snapshot{Origin: a.id(), Seq: 1, Round: 1, Params: []float32{1, 2, 3, 4}}
	a.holds(always(state))
	s := newStranger(t, a)
	p := s.open(stateProtocol)
	for _, packet := range []wire.Packet{s.hello(), wire.Ask{}, wire.Take{Origin: a.id(), Seq: 1}} {
		s.say(p, packet)
	}
	for ranges := 0; ; {
		if p.Send(wire.Fetch{}) != nil {
			return
		}
		packet, _, err := p.Receive()
		if err != nil {
			return
		}
		if _, some := packet.(wire.Range); some {
			ranges++
		}
		if ranges > 10 {
			t.Fatal("it was served ten times")
		}
	}
}
