package consensus

import (
	"slices"

	"github.com/starling-ml/starling/consensus/codec"
	"github.com/starling-ml/starling/consensus/internal/ledger"
	"github.com/starling-ml/starling/topology"
)

// neighbour is what a peer knows about one of its neighbours.
type neighbour struct {
	name Peer
	live bool
	// expelled says that the driver has been asked to end the link.
	expelled bool

	degree   int      // its live neighbours as it told last, before that its degree in the graph
	stepTime Duration // as it told last; 0: not yet
	slow     bool     // it counts as a straggler
	loss     float64  // auto: moving average of its training loss; 0: it reports none
	outliers int      // consecutive estimates that were too far away; see screen

	replica replica       // its newest estimate here
	past    bool          // the replica may be from before the link: the neighbour may count anew
	used    uint64        // seq of the newest estimate mixed
	inbox   inbox         // what it said about rounds that are still open here
	missed  int           // mutual: rounds since the last mix with it that should have been one
	track   codec.Link    // frames of a codec, sent and heard
	ledger  ledger.Ledger // sums given and taken (sgp, gt with running sums)

	arrivals arrivals // of its estimates (cutoff, dbw)

	queued, resolved uint64 // newest seq handed to the uplink, and newest known sent or failed
	retry            Time   // when to send the last publish again; Never if it is not lost
	share            float64
}

// replica is the newest estimate of a neighbour. Params is nil until there is one.
type replica struct {
	Estimate
	arrived Time
}

// fresh tells whether the neighbour has an estimate that is newer than at the last mix.
func (n *neighbour) fresh() bool {
	return n.replica.Params != nil && n.replica.Seq > n.used
}

// busy tells whether a frame for the neighbour is queued or being sent.
func (n *neighbour) busy() bool { return n.live && n.resolved < n.queued }

// hears makes way for the first estimate over a new link: its number says nothing about one of an old link.
func (n *neighbour) hears() {
	if n.past {
		n.past, n.replica.Seq, n.used = false, 0, 0
	}
}

// drop forgets what does not survive the end of a link. What the neighbour published for open rounds stays true, as
// nobody publishes twice for one round. What it only announced may never come.
func (n *neighbour) drop() {
	n.inbox = slices.DeleteFunc(n.inbox, func(l letter) bool { return l.estimate == nil })
	n.live, n.expelled = false, false
	n.loss, n.outliers = 0, 0
	n.replica, n.used, n.stepTime, n.slow, n.arrivals = replica{}, 0, 0, false, arrivals{}
	n.queued, n.resolved, n.retry, n.missed = 0, 0, Never, 0
}

// metropolis returns the mixing weight of an edge from the degrees of its ends. Both ends compute it
// from the same two integers, so the weights of an edge are equal to the bit.
func metropolis(mine, theirs int) float64 {
	return topology.Weight(mine, max(theirs, 1))
}
