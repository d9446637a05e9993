package gossip

import (
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/wire"
)

// Stats holds the totals since Open and the current neighbours. Frame bytes are estimates and state transfers;
// control bytes are all other packets.
type Stats struct {
	SentFrame, SentControl         int64
	ReceivedFrame, ReceivedControl int64
	// StaleSent and StaleReceived count estimates that a newer one replaced in a queue.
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

// Stats returns the traffic totals and the links that are up.
func (m *Mesh) Stats() Stats {
	return Stats{
		SentFrame:       m.host.Sent.Frame.Load(),
		SentControl:     m.host.Sent.Control.Load(),
		ReceivedFrame:   m.host.Received.Frame.Load(),
		ReceivedControl: m.host.Received.Control.Load(),
		StaleSent:       m.staleSent.Load(),
		StaleReceived:   m.staleReceived.Load(),
		Rejected:        m.admission.Rejected(),
		Neighbours:      m.neighbours(),
	}
}
