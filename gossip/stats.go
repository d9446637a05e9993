package gossip

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// Stats are totals since Open, and the neighbours of now. Frame bytes are estimates, those fetched by
// joiners too; control bytes are everything else that this package sends and reads.
type Stats struct {
	SentFrame, SentControl         int64
	ReceivedFrame, ReceivedControl int64
	// Stale counts estimates that were replaced by newer ones before anybody looked at them.
	StaleSent, StaleReceived int64
	Rejected                 map[wire.Reason]int64
	// Neighbours are the links that are up, sorted by peer.
	Neighbours []Neighbour
}

// Neighbour is one link that is up.
type Neighbour struct {
	Peer     consensus.Peer
	Name     string
	Path     Path
	RTT      time.Duration // last heartbeat's round trip; 0: none yet
	Sent     int64         // bytes
	Received int64         // bytes
}

// counters are the totals behind Stats.
type counters struct {
	staleSent, staleReceived atomic.Int64

	mu       sync.Mutex
	rejected map[wire.Reason]int64
}

func (c *counters) reject(reason wire.Reason, count int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.rejected == nil {
		c.rejected = map[wire.Reason]int64{}
	}
	c.rejected[reason] += int64(count)
}

func (c *counters) stats(h *transport.Host) Stats {
	c.mu.Lock()
	defer c.mu.Unlock()
	rejected := map[wire.Reason]int64{}
	for _, reason := range wire.Reasons() {
		rejected[reason] = c.rejected[reason]
	}
	return Stats{
		SentFrame:       h.Sent.Frame.Load(),
		SentControl:     h.Sent.Control.Load(),
		ReceivedFrame:   h.Received.Frame.Load(),
		ReceivedControl: h.Received.Control.Load(),
		StaleSent:       c.staleSent.Load(),
		StaleReceived:   c.staleReceived.Load(),
		Rejected:        rejected,
	}
}
