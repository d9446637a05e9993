// Package shutdown implements the exchanges between neighbours at the end of a run.
//
// While the peer trains, a [Coordinator] tracks how far its neighbours are and keeps the final estimates of those
// that finish. When the peer stops, the coordinator takes over the mesh's events for two bounded exchanges: the
// handover of whatever the recipe conserves, and the final average. See exchange.go for those.
package shutdown

import (
	"maps"
	"slices"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/consensus/retention"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/internal/settings"
)

// Mesh is the part of gossip.Mesh that a Coordinator uses.
type Mesh interface {
	Send(to consensus.Peer, message consensus.Message, replace bool)
	Events() <-chan gossip.Event
}

// Config holds the dependencies of a Coordinator.
type Config struct {
	Stop      settings.Stop
	Mesh      Mesh
	Retention *retention.Guard            // notified when a neighbour leaves
	Steps     func() uint64               // this peer's local steps
	Degree    func() int                  // this peer's degree in the graph
	Snapshots func() []consensus.Snapshot // the state offered to joining peers
}

// Coordinator tracks neighbours and runs the final exchanges. It is not safe for concurrent use.
type Coordinator struct {
	config   Config
	training map[consensus.Peer]progress      // linked neighbours that have not finished
	finals   map[consensus.Peer]finalEstimate // neighbours that finished recently
	pending  map[consensus.Peer]uint64        // sequence numbers of estimates awaiting delivery
}

// progress is what a neighbour reported with its newest estimate.
type progress struct {
	steps     uint64
	stepTime  consensus.Duration
	finishing bool // trickle: it has begun its final average
}

// finalEstimate is the contribution of a finished neighbour to the final average.
type finalEstimate struct {
	params []float32
	// It is stale after this time or this local step, whichever comes first.
	expires  time.Time
	lastStep uint64
}

const (
	// nearEnd is the fraction of train.stop after which a neighbour that leaves counts as finished.
	nearEnd = 0.8
	// spareFinals is the number of final estimates kept beyond one per neighbour.
	spareFinals = 16
	// minFinalSteps is the minimum number of local steps for which a final estimate stays valid.
	minFinalSteps = 30
)

// New returns a coordinator with no neighbours.
func New(c Config) *Coordinator {
	return &Coordinator{
		config: c, training: map[consensus.Peer]progress{}, finals: map[consensus.Peer]finalEstimate{},
		pending: map[consensus.Peer]uint64{},
	}
}

// Add records a new link to peer.
func (c *Coordinator) Add(peer consensus.Peer) {
	c.training[peer] = progress{}
	delete(c.finals, peer)
}

// Remove records that a neighbour has finished or was lost.
func (c *Coordinator) Remove(peer consensus.Peer, finished bool) {
	lead := float64(c.training[peer].steps) / float64(max(1, c.config.Steps()))
	c.config.Retention.Left(peer, lead, finished)
	delete(c.training, peer)
}

// Receive records a neighbour's progress and returns the event for the state machine, which sees a final estimate
// as a departure.
func (c *Coordinator) Receive(in gossip.Inbound) consensus.Event {
	_, linked := c.training[in.From]
	if f, ok := in.Message.(consensus.Fragment); ok && linked && !f.Kind.HasData() { // data may arrive late
		c.training[in.From] = progress{f.Steps, f.StepTime, f.Phase == protocol.PhaseFinishing}
	}
	e, ok := in.Message.(consensus.Estimate)
	if ok && linked {
		c.training[in.From] = progress{steps: e.Steps, stepTime: e.StepTime}
		if e.Final() {
			c.keepFinal(in.From, e.Params)
		}
	}
	if ok && e.Final() {
		return consensus.Left{Peer: in.From}
	}
	return consensus.Received{From: in.From, Message: in.Message}
}

func (c *Coordinator) keepFinal(from consensus.Peer, params []float32) {
	c.Expire()
	if steps := c.config.Steps(); len(c.finals) <= c.config.Degree()+spareFinals {
		c.finals[from] = finalEstimate{params, time.Now().Add(finalTimeout), steps + steps/4 + minFinalSteps}
	}
	c.Remove(from, true)
}

// Expire drops stale final estimates.
func (c *Coordinator) Expire() {
	maps.DeleteFunc(c.finals, func(_ consensus.Peer, f finalEstimate) bool {
		return time.Now().After(f.expires) || c.config.Steps() > f.lastStep
	})
}

// Training returns the number of linked neighbours that have not finished.
func (c *Coordinator) Training() int { return len(c.training) }

// Linked returns the sources of a mix that are still training. Some recipes mix an estimate after its sender has left.
func (c *Coordinator) Linked(used []consensus.Source) []consensus.Source {
	return slices.DeleteFunc(slices.Clone(used), func(s consensus.Source) bool {
		_, ok := c.training[s.Peer]
		return !ok
	})
}

// NearEnd reports whether a neighbour is close enough to train.stop to count as finished if it leaves now.
func (c *Coordinator) NearEnd(peer consensus.Peer, now consensus.Time) bool {
	stop := c.config.Stop
	return stop.Steps > 0 && float64(c.training[peer].steps) >= nearEnd*float64(stop.Steps) ||
		stop.Time > 0 && float64(now) >= nearEnd*float64(stop.Time.Core())
}

// Finished reports whether a linked neighbour has sent its final estimate or is Finishing.
func (c *Coordinator) Finished(peer consensus.Peer) bool {
	p, training := c.training[peer]
	return !training || p.finishing
}

// Finishing reports whether a neighbour has begun the final average of recipe trickle.
func (c *Coordinator) Finishing(peer consensus.Peer) bool { return c.training[peer].finishing }
