package node

import (
	"context"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip"
)

// farewellPatience bounds how long what this peer hands over may take to arrive.
const farewellPatience = 5 * time.Second

// handOver gives the neighbours what the recipe conserves and waits until they have it. Most recipes conserve
// nothing, and then it takes no time. A peer whose training diverged hands nothing over.
func (l *loop) handOver() {
	if l.hasDiverged() {
		return
	}
	l.handing = map[consensus.Peer]uint64{}
	l.step(consensus.Leaving{})
	ctx, cancel := context.WithTimeout(context.Background(), farewellPatience)
	defer cancel()
	if l.drain(ctx, func() bool { return len(l.handing) > 0 }); len(l.handing) > 0 {
		l.options.Say("leaving    %d neighbours have not taken what this peer hands over", len(l.handing))
	}
}

// handed takes note of who has got its part, or will not.
func (l *loop) handed(ev gossip.Event) {
	switch e := ev.(type) {
	case gossip.Delivered:
		if l.handing[e.To] == e.Seq {
			delete(l.handing, e.To)
		}
	case gossip.Undelivered:
		if l.handing[e.To] == e.Seq {
			delete(l.handing, e.To)
		}
	case nil: // closed
		clear(l.handing)
	}
}
