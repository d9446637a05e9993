// Package engine runs the loop of one peer: train a block, publish the estimate, wait, mix. It owns the phases, the
// membership view, timing, the uplink and mixing. It knows no recipe: a [Policy] makes the decisions that differ
// between recipes.
//
// Here and in the other consensus packages, a conversion such as float64(a*b) keeps the compiler from fusing a
// multiplication with an addition, so that all machines compute the same bits.
//
// Start with policy.go for the interfaces, then read machine.go and round.go.
package engine

import (
	"cmp"
	"fmt"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/consensus/shard"
)

// Machine is one peer. It is not safe for concurrent use.
//
// A driver calls Step, Wake and State. A policy calls the other exported methods from within Step.
type Machine struct {
	config Config
	policy Policy

	pauseAfter float64 // see Pauser; 0: pauses get no special treatment

	now     protocol.Time
	effects []protocol.Effect // of the current Step
	sender  protocol.Peer     // of the message in the current Step, if any

	phase     phase
	startup   startup
	round     round
	block     Block
	model     model
	view      view
	timing    Timing
	uplink    uplink
	mix       Mix
	influence influence
	guard     guard
	shares    bool           // see Shares
	divider   *shard.Divider // nil unless data are pooled
	coder     Coder          // the rule, if it is one
	lastSave  protocol.Time
}

type phase int

const (
	created  phase = iota // not started, without a checkpoint
	restored              // not started, and stored times are still on the checkpoint's clock
	resumed               // not started, and stored times are on the driver's clock
	training              // a block is in flight
	waiting               // published, not yet mixed
	stopped               // left the run or diverged repeatedly
)

func (m *Machine) started() bool { return m.phase >= training }

// Config holds what a machine needs besides its policy. See consensus.Config for the fields.
type Config struct {
	Self       protocol.Peer
	Membership protocol.Rewired
	Connected  []protocol.Peer
	Params     []float32
	Seed       uint64
	Pool       shard.Pool
	Samples    protocol.Samples
	Join       bool
	Held       bool
	Blocks     uint64
	Transfer   protocol.Duration
	SaveEvery  protocol.Duration
	MaxAhead   int
	Split      func(n int, run func(lo, hi int))
	Recycle    func(protocol.Estimate)

	SerialCodec bool
}

func build(c Config, p Policy) *Machine {
	c.MaxAhead = max(2, cmp.Or(max(c.MaxAhead, 0), 64))
	if c.Split == nil {
		c.Split = func(n int, run func(lo, hi int)) { run(0, n) }
	}
	p.LocalSteps, p.Gamma = max(1, p.LocalSteps), cmp.Or(p.Gamma, 1)
	m := &Machine{config: c, policy: p, pauseAfter: pauseAfter(p)}
	m.mix.machine = m
	m.coder, _ = p.Rule.(Coder)
	m.adopt(c.Params)
	m.view.rewire(c.Self, c.Membership)
	for _, name := range c.Connected {
		m.view.link(name)
	}
	if c.Join {
		m.startup.stage = joining
	}
	if p.Pooled {
		m.divider = shard.NewDivider(m, shard.Config{Pool: c.Pool, Shards: p.Shards, Lease: p.Lease})
	}
	if r, ok := p.Rule.(Initializer); ok {
		r.Init(m)
	}
	return m
}

// Step applies an event and returns the effects, which are valid until the next Step.
func (m *Machine) Step(now protocol.Time, ev protocol.Event) []protocol.Effect {
	if now < m.now {
		panic(fmt.Sprintf("consensus: time went back from %d to %d", m.now, now))
	}
	m.releaseVectors()
	m.now, m.effects, m.sender = now, m.effects[:0], ""
	if m.phase == restored {
		m.shiftClock(now - m.startup.checkpointTime)
		m.phase = resumed
	}
	if m.round.republish {
		m.republish()
	}
	m.dispatch(ev)
	if m.phase == waiting && m.policy.Wait.Poll(m) {
		m.closeRound()
	}
	if _, ok := ev.(protocol.Wake); ok && len(m.effects) == 0 {
		m.ignore("", protocol.ReasonNothingDue)
	}
	m.recycle()
	return m.effects
}

func (m *Machine) dispatch(ev protocol.Event) {
	if m.phase == stopped {
		m.ignore("", protocol.ReasonGone)
		return
	}
	switch ev := ev.(type) {
	case protocol.Wake:
		m.handleWake()
	case protocol.Rewired:
		m.handleRewired(ev)
	case protocol.Joined:
		m.handleJoined(ev.Peer)
	case protocol.Left:
		m.handleLeft(ev.Peer)
	case protocol.Received:
		m.handleReceived(ev.From, ev.Message)
	case protocol.Trained:
		m.handleTrained(ev)
	case protocol.Sent:
		m.handleSent(ev.To, ev.Seq)
	case protocol.SendFailed:
		m.handleSendFailed(ev.To, ev.Seq)
	case protocol.MixTook:
		m.timing.Mix = smooth(m.timing.Mix, ev.Duration)
	case protocol.Leaving:
		m.handleLeaving()
	case protocol.Accessed, protocol.Refetch, protocol.Finish, protocol.StateFetched, protocol.Restart, protocol.EndLoop,
		protocol.BuffersFetched:
		m.ignore("", protocol.ReasonNotSpoken)
	default:
		panic(fmt.Sprintf("consensus: unknown event %T", ev))
	}
}

// Wake returns the time at which the driver must next deliver a Wake event.
func (m *Machine) Wake() protocol.Time {
	switch {
	case !m.started():
		return max(m.now, m.startTime())
	case m.phase == stopped:
		return protocol.Never
	case m.round.republish:
		return m.now
	case m.phase == waiting:
		return min(m.nextRetry(), m.policy.Wait.Deadline(m))
	}
	if t, ok := m.policy.Rule.(Ticker); ok {
		return min(m.nextRetry(), t.NextTick())
	}
	return m.nextRetry()
}

func (m *Machine) handleWake() {
	if !m.started() {
		m.maybeStart()
		return
	}
	m.retrySends()
	if t, ok := m.policy.Rule.(Ticker); ok && m.phase == training && m.now >= t.NextTick() {
		t.Tick(m)
	}
}

// Self returns this peer's name.
func (m *Machine) Self() protocol.Peer { return m.config.Self }

// Now returns the time of the current Step.
func (m *Machine) Now() protocol.Time { return m.now }

// Seed returns the seed of the run.
func (m *Machine) Seed() uint64 { return m.config.Seed }

// Samples returns the samples of this peer and its neighbours.
func (m *Machine) Samples() protocol.Samples { return m.config.Samples }

// Settings returns the settings of the policy.
func (m *Machine) Settings() Settings { return m.policy.Settings }

// Training reports whether a block is in flight.
func (m *Machine) Training() bool { return m.phase == training }

// Waiting reports whether the peer has published for its round and not yet mixed.
func (m *Machine) Waiting() bool { return m.phase == waiting }

// Emit appends an effect to the result of the current Step.
func (m *Machine) Emit(e protocol.Effect) { m.effects = append(m.effects, e) }

func (m *Machine) ignore(from protocol.Peer, reason string) {
	m.Emit(protocol.Ignored{From: from, Reason: reason})
}

// releaseVectors drops the references that would keep obsolete vectors from being collected.
func (m *Machine) releaseVectors() {
	clear(m.effects)
	clear(m.mix.Inputs)
	clear(m.mix.residuals)
	m.mix.Base = nil
	if m.startup.stage == synced || m.startup.trained { // rollBack no longer needs the initial parameters
		m.config.Params = nil
	}
}
