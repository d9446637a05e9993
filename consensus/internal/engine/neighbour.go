package engine

import (
	"slices"

	"github.com/starling-ml/starling/consensus/codec"
	"github.com/starling-ml/starling/consensus/protocol"
)

// Neighbour is this peer's knowledge of an adjacent member. The engine maintains the fields; a policy fills Inbox.
type Neighbour struct {
	Name     protocol.Peer
	Live     bool              // its link is up
	Degree   int               // its live neighbours as last reported; initially its degree in the graph
	StepTime protocol.Duration // as last reported; 0: unknown
	Slow     bool              // it is a straggler

	Replica protocol.Estimate // its newest estimate; Params is nil if there is none
	Arrived protocol.Time     // of Replica
	Used    uint64            // sequence number of the newest estimate mixed
	Inbox   Inbox

	oldReplica bool   // Replica may predate the link, and the neighbour may have restarted its sequence numbers
	expelled   bool   // Expel was emitted
	damaged    uint64 // the Seq of the replica when this peer last returned to its fallback
	outliers   int    // consecutive estimates that were too far away
	influence  float64
	rhythm     rhythm

	queued, resolved uint64        // newest sequence number handed to the uplink, and newest known to be sent or failed
	retry            protocol.Time // when to resend the last estimate, or Never
	link             linkTime
	codec            codec.Link
	owned            [][]float32 // its vectors that may be recycled; see recycle.go

	perLink, perNeighbour any
}

// PerLink returns a policy's own state for n. It is reset to zero when the link goes down. A policy must always use
// the same T.
func PerLink[T any](n *Neighbour) *T { return attached[T](&n.perLink) }

// PerNeighbour is like PerLink, but the state lasts as long as n remains a neighbour.
func PerNeighbour[T any](n *Neighbour) *T { return attached[T](&n.perNeighbour) }

func attached[T any](slot *any) *T {
	if *slot == nil {
		*slot = new(T)
	}
	return (*slot).(*T)
}

// Fresh reports whether Replica has not been mixed yet.
func (n *Neighbour) Fresh() bool { return n.Replica.Params != nil && n.Replica.Seq > n.Used }

// Busy reports whether an estimate for n is queued or being sent.
func (n *Neighbour) Busy() bool { return n.Live && n.resolved < n.queued }

// disconnect drops the state of the link. Estimates for open rounds stay valid, because a peer publishes once per
// round. An estimate that was only announced by an Intent may never arrive.
func (n *Neighbour) disconnect() {
	*n = Neighbour{
		Name: n.Name, Degree: n.Degree, retry: protocol.Never,
		Inbox:      slices.DeleteFunc(n.Inbox, func(e Entry) bool { return e.Estimate == nil }),
		oldReplica: n.oldReplica, influence: n.influence, codec: n.codec, perNeighbour: n.perNeighbour,
	}
}
