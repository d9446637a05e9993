package engine

import (
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/topology"
	"github.com/starling-ml/starling/vec"
)

// Policy is one peer's instance of a recipe. In every round the machine calls Rule.Steps, Rule.Apply, Wait.Begin,
// Wait.Poll until it returns true, and Mix.Gather.
//
// A policy without a Link may keep a received vector only in the sender's Inbox, and must not put one in an effect or
// make it the estimate. The machine recycles such vectors.
type Policy struct {
	Rule UpdateRule
	Wait WaitPolicy
	Mix  MixSet
	Link Link // nil: every neighbour is sent the same estimate

	Replace       bool // a newer estimate may replace a queued one
	SkipBusy      bool // publishes are skipped while the uplink is busy, and failed sends are not retried
	BypassLagging bool // with SkipBusy, a link much slower than the others does not count as a busy uplink
	MedianPace    bool // updates are scaled so that every peer contributes like the median one; see AverageStep
	SteadyStep    bool // the step time is a health.StepTime, as weights need; otherwise it is smoothed like other times

	Settings
}

// Settings are the options that the engine applies under every recipe. See recipe.Options for the fields.
type Settings struct {
	LocalSteps    int
	Budget        protocol.Duration
	Normalise     bool
	Momentum      float64
	Timeout       protocol.Duration
	TimeoutFactor float64
	Gamma         float64
	Robust        Robust
	Attackers     int
	Codec         vec.Codec
	Schedule      topology.ScheduleSpec
	Pooled        bool // data are divided by package shard
	Shards        int
	Lease         protocol.Duration
	Conserves     bool // the recipe conserves a sum over all peers
}

// WaitPolicy decides when a peer that has published may mix.
type WaitPolicy interface {
	// Begin is called when the wait begins.
	Begin(m *Machine)
	// Poll is called after every event during the wait. It may send messages, and returns true to end the wait.
	Poll(m *Machine) bool
	// Deadline returns when to poll again if no event arrives, or Never.
	Deadline(m *Machine) protocol.Time
}

// MixSet decides which estimates a peer mixes, and their weights.
type MixSet interface {
	// Gather adds estimates to mix in the order of m.Neighbours.
	Gather(m *Machine, mix *Mix)
}

// UpdateRule decides how training and messages change a peer. A rule may also implement the optional interfaces that
// follow Link in this file.
type UpdateRule interface {
	// Steps is called when a block begins and returns its number of local steps.
	Steps(m *Machine) int
	// Apply adds a finished block to the estimate. It may move the peer to a later round.
	Apply(m *Machine, done protocol.Trained)
	// Receive handles a message and returns "" or the reason for ignoring it. A new estimate is already in
	// from.Replica.
	Receive(m *Machine, from *Neighbour, message protocol.Message) string
}

// Link transforms the estimates on each link.
type Link interface {
	// Encode returns the form of m.Last to send to n, or false to send nothing.
	Encode(m *Machine, n *Neighbour) (protocol.Estimate, bool)
	// Decode returns e with its parameters, or the reason for ignoring it.
	Decode(m *Machine, n *Neighbour, e protocol.Estimate) (protocol.Estimate, string)
	// Resolve is called when estimate seq has arrived or has failed.
	Resolve(m *Machine, n *Neighbour, seq uint64, arrived bool)
	// LinkDown is called when the link to n fails or n ceases to be a neighbour.
	LinkDown(m *Machine, n *Neighbour)
}

// Initializer is a rule whose initial state depends on the machine.
type Initializer interface {
	Init(m *Machine)
}

// Ticker is a rule that acts while a block is in flight.
type Ticker interface {
	NextTick() protocol.Time
	Tick(m *Machine)
}

// Corrector is a rule that corrects every local step.
type Corrector interface {
	// Correction returns the Drift of the next Train, or nil.
	Correction() []float32
}

// Publisher is a rule that replaces the publish at the end of a block.
type Publisher interface {
	Publish(m *Machine, steps int)
}

// Annotator is a rule that sets fields of every published estimate.
type Annotator interface {
	Annotate(m *Machine, e *protocol.Estimate)
}

// MixObserver is a rule that acts after the mix that closes a round.
type MixObserver interface {
	Mixed(m *Machine, mix *Mix)
}

// RoundPlanner is a rule that may take part in a round without training.
type RoundPlanner interface {
	// PlanRound is called when a round begins. If it returns false, the peer republishes its estimate and waits.
	PlanRound(m *Machine) (train bool)
}

// LinkObserver is a rule that brings a new neighbour up to date.
type LinkObserver interface {
	// LinkUp is called when n has become live and has been sent the last estimate.
	LinkUp(m *Machine, n *Neighbour)
}

// MembershipObserver is a rule that depends on the member list or the graph.
type MembershipObserver interface {
	Rewired(m *Machine)
}

// Conserver is a rule that conserves a sum over all peers.
type Conserver interface {
	// HandOver assigns a leaving peer's part to its live neighbours, before its last publish.
	HandOver(m *Machine)
}

// Checkpointer is a rule with state that outlasts a round.
type Checkpointer interface {
	// Save adds the rule's state to s. The order of s.Neighbours is that of m.Neighbours.
	Save(m *Machine, s *protocol.State)
	// Load must accept a state that was saved with other members or another recipe.
	Load(m *Machine, s protocol.State)
}

// ClockShifter is a Checkpointer that stores times, which must move to the clock of the new driver.
type ClockShifter interface {
	ShiftClock(m *Machine, by protocol.Time)
}
