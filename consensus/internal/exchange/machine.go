// Package exchange is the state machine of recipe trickle. It decides which fragment a peer averages, with whom and
// when. It holds no parameters: between two blocks it emits tasks, which a fragment.Store carries out.
//
//	asking peer                          answering peer
//	encode, between two blocks
//	             -- offer -->
//	             <-- accept --           or decline, and the next neighbour gets the offer
//	             -- ask -->
//	                                     compare and move, between two blocks
//	             <-- answer --
//	move, between two blocks
//
// The two moves keep the weighted mean of the two models, whatever was trained in between. From its encoding to its
// move, the asking peer uses the fragment in no other exchange, because overlapping exchanges diverge under delay.
// Of two unequal peers the faster one asks, just before the slower one is due to end its block.
//
// Read turn.go first, then ask.go and answer.go. With a large model, overlap.go moves most work into the blocks.
package exchange

import (
	"fmt"
	"math/rand/v2"

	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/seed"
)

// Config configures a Machine. See consensus.Config and recipe.Options for the fields.
type Config struct {
	Self       protocol.Peer
	Membership protocol.Rewired
	Connected  []protocol.Peer
	Params     int
	Seed       uint64
	Samples    protocol.Samples
	Join       bool
	Founding   protocol.Founding
	SaveEvery  protocol.Duration
	Split      func(n int, run func(lo, hi int)) // for the store of a Vector

	Clocked      bool
	LocalSteps   int
	EqualWeights bool
	RateCap      float64
	Attackers    int // 0: no robust rule
}

// Machine is one peer. It is not safe for concurrent use.
type Machine struct {
	config  Config
	layout  fragment.Layout
	large   bool // see fragment.Layout.Large
	random  *rand.Rand
	now     protocol.Time
	effects []protocol.Effect

	started, stopped      bool
	phase                 protocol.Phase
	startedAt, nextStatus protocol.Time
	lastID, lastSeq       uint64

	view
	training
	turn      turn
	fragments []fragmentState
	promises  []*promise        // oldest first
	requests  []request         // for parts, oldest first
	served    protocol.Time     // when a part was last read or delivered
	period    protocol.Duration // mean time between two exchanges of a fragment
	budget    budget
	join      join
	origin    uint64 // hash of the parameters with which training began; 0: they were fetched or restored
	finish    finish
}

// fragmentState is what a peer knows about one of its fragments.
type fragmentState struct {
	position float64       // see position.go
	fetched  *part         // see catch_up.go; nil: none waits for the turn
	ask      *ask          // nil: none is open
	promised int           // promises that have no task yet
	answers  int           // since the last ask
	last     protocol.Time // of the last exchange
	round    uint64        // of the last exchange before the final average
	partner  protocol.Peer // in the last exchange
	finals   int           // progress of the final average
	lag      lag
	held     bool // see overlap.go

	distance float64 // in the last exchange
	usual    float64 // the largest recent distance
}

// New returns a machine that starts at the first Wake.
func New(c Config) *Machine {
	m := &Machine{
		config: c, layout: fragment.NewLayout(c.Params), random: seed.Stream(c.Seed, "trickle", string(c.Self)),
		phase: protocol.PhaseTraining, view: view{linked: map[protocol.Peer]bool{}, withoutClock: map[protocol.Peer]bool{}},
	}
	m.fragments, m.large = make([]fragmentState, m.layout.Count), m.layout.Large()
	for _, name := range c.Connected {
		m.linked[name] = true
	}
	if c.Join {
		m.beginJoin(false)
	}
	m.rewire(c.Membership)
	return m
}

// Restore returns a machine that resumes from s, which may come from any recipe. Exchanges do not survive a restart.
func Restore(c Config, s protocol.State) *Machine {
	interrupted := c.Join && s.Join
	c.Join = c.Join || s.Join
	m := New(c)
	m.join.spoilt = interrupted
	m.restorePositions(s)
	m.saved = s.Position
	m.round, m.steps, m.loss, m.block = s.Round, s.Steps, s.Loss, max(s.Block, 1)-1
	return m
}

// State returns what Restore needs. Its round is that of the oldest fragment, so a restored peer knows what it lacks.
func (m *Machine) State() protocol.State {
	round := m.round - min(m.unrecovered(), m.round)
	return protocol.State{
		Now: m.now, Saved: m.lastSave, Epoch: m.membership.Epoch, Round: round, Block: m.block, Steps: m.steps,
		Loss: m.loss, Step: m.stepTime.Mean, Join: m.AwaitsNeighbours(), Influenced: -1, Vectors: map[string][]float32{},
		Position: m.Position(), Positions: m.positions(),
	}
}

// Round returns the number of blocks of the run's fastest peer.
func (m *Machine) Round() uint64 { return m.round }

// Steps returns the total number of local steps.
func (m *Machine) Steps() uint64 { return m.steps }

// Params returns nil: the driver has the parameters.
func (*Machine) Params() []float32 { return nil }

// AwaitsNeighbours reports whether the peer is fetching the model.
func (m *Machine) AwaitsNeighbours() bool { return m.phase == protocol.PhaseJoining }

// Step applies an event and returns the effects, which are valid until the next Step.
func (m *Machine) Step(now protocol.Time, ev protocol.Event) []protocol.Effect {
	m.advance(now)
	if m.stopped {
		m.ignore("", protocol.ReasonGone)
		return m.effects
	}
	m.dispatch(ev)
	m.proceed()
	if m.stopped && m.config.Clocked {
		m.cancelRequests()
	}
	if _, ok := ev.(protocol.Wake); ok && len(m.effects) == 0 {
		m.ignore("", protocol.ReasonNothingDue)
	}
	return m.effects
}

func (m *Machine) advance(now protocol.Time) {
	if now < m.now {
		panic(fmt.Sprintf("consensus: time went back from %d to %d", m.now, now))
	}
	clear(m.effects)
	m.now, m.effects = now, m.effects[:0]
}

func (m *Machine) dispatch(ev protocol.Event) {
	switch ev := ev.(type) {
	case protocol.Wake:
		m.handleWake()
	case protocol.Rewired:
		m.rewire(ev)
	case protocol.Joined:
		m.linked[ev.Peer] = true
		m.withoutClock[ev.Peer] = ev.NoClock
		m.rewire(m.membership)
	case protocol.Left:
		delete(m.linked, ev.Peer)
		delete(m.withoutClock, ev.Peer)
		m.rewire(m.membership)
	case protocol.Received:
		if reason := m.receive(ev.From, ev.Message); reason != "" {
			m.ignore(ev.From, reason)
		}
	case protocol.Trained:
		m.handleTrained(ev)
	case protocol.Accessed:
		m.handleAccessed(ev)
	case protocol.Sent:
		m.resolve(ev.To, ev.Seq, true)
	case protocol.SendFailed:
		m.resolve(ev.To, ev.Seq, false)
	case protocol.MixTook:
		m.measureTurn(ev.Duration)
	case protocol.Refetch:
		m.saved = ev.Position
		m.refetch()
		m.join.keeps = ev.Whole && m.join.again && !m.join.spoilt
	case protocol.Finish:
		m.beginFinish(ev)
	case protocol.Leaving:
		m.cancelBlock()
		m.stopped = true
	case protocol.StateFetched:
		m.giveUpJoin()
	case protocol.Restart, protocol.EndLoop, protocol.BuffersFetched:
		m.ignore("", protocol.ReasonNotSpoken)
	default:
		panic(fmt.Sprintf("consensus: unknown event %T", ev))
	}
}

// Wake returns the time at which the driver must next deliver a Wake event.
func (m *Machine) Wake() protocol.Time {
	if m.stopped {
		return protocol.Never
	}
	return max(m.now, m.nextStatus)
}

func (m *Machine) handleWake() {
	if !m.started {
		m.started, m.startedAt, m.lastSave, m.join.progress, m.join.routed = true, m.now, m.now, m.now, m.now
	}
	if m.now >= m.nextStatus {
		m.expire()
		m.announce()
	}
}

// announce sends a status to every neighbour.
func (m *Machine) announce() {
	if !m.started {
		return
	}
	m.nextStatus = m.now.Add(health.RepeatInterval)
	if m.phase != protocol.PhaseTraining {
		m.nextStatus = m.now.Add(health.PollInterval)
	}
	for _, n := range m.neighbours {
		m.sendStatus(n)
	}
}

func (m *Machine) emit(e protocol.Effect) { m.effects = append(m.effects, e) }

func (m *Machine) ignore(from protocol.Peer, reason string) {
	m.emit(protocol.Ignored{From: from, Reason: reason})
}
