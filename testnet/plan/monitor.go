package plan

import (
	"context"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/testnet/results"
)

// Monitor follows a run for a live display. A runtime calls its methods from one goroutine.
type Monitor interface {
	// Interval returns the time between two calls of Poll, on the run's clock.
	Interval() time.Duration
	// Poll may call read, which returns the peers by vertex, with their estimates if asked. It may also block, to slow
	// a simulation down.
	Poll(ctx context.Context, now consensus.Time, read func(estimates bool) []PeerSample)
	// Evaluated is called after each evaluation of the average model.
	Evaluated(m results.Moment)
	// Applied is called for each scheduled action and each order.
	Applied(now consensus.Time, a Action)
}

// PeerSample is the state of one peer at a poll.
type PeerSample struct {
	// Row has the peer's ID. Its status is Stopped if the peer has ended, and may be empty if it does not answer.
	Row observe.PeerState
	// Params is the peer's estimate, or nil. It is valid only during the poll.
	Params []float32
}

// Stopped is the status of a peer that has ended.
const Stopped = "stopped"
