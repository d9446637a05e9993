// Package summing lets peers compute the gradient of each batch together, so that all take the step of one machine. A
// [Machine] is a pure function of state, time and event. Package node and package testnet/sim drive it beside the
// peer's lifecycle, whose recipe exchanges nothing meanwhile.
//
// The peers replicate a log of sums. A leader divides the next batch into tasks (plan.go). Trainers submit their
// gradients (task.go), and each owner sums a slice of them and sends it to all (round.go). When the
// leader has every slice, it appends the sum to its log, and the others verify and append it too (log.go).
//
// There is no quorum, because the survivor of two peers must go on. A partition therefore forks the log. Each fork is a
// correct run, so when they meet, the peers of the shorter one copy the state of the other (copy.go, give.go). So does
// a joining peer. The others wait for a peer that copies a large state (hold.go).
//
// Trainers that divide the calls of a model also exchange the outputs of those (outputs.go).
//
// The trainers now and then repeat one piece of work, and one that computes something else stops counting (audits.go,
// standing.go).
//
// If sharing saves no time, the peers use the gain instead (verdict.go), or each trains by itself (solo.go).
//
// Peers send their whole Status whenever it changes, and decide by the latest ones alone. A new leader needs nothing
// from its predecessor, so the others simply go on without a peer that falls silent (silence.go, waking.go). Links must
// deliver messages in order, or go down.
package summing

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/gradient"
)

// Config configures a Machine.
type Config struct {
	Self    protocol.Peer
	Forced  bool          // the peers share batches however little time that saves
	MinBits gradient.Bits // the narrowest code that this peer allows; 0: any
	// Alloc returns the memory for a chunk of a sum; see Machine.Vectors. If it is nil, each chunk has new memory.
	Alloc func(bytes int) []byte
}

// Machine is one peer. It is not safe for concurrent use, and no vector in an event or effect may be modified.
type Machine struct {
	config  Config
	now     protocol.Time
	wake    protocol.Time
	effects []Effect

	view  View
	self  *link   // holds this peer's status, and the chunks that it sends to itself
	links []*link // by ID
	group []*link // self, and the links that both ends have in their views, by ID

	trainer    trainer
	log        log
	round      round
	copy       copying
	deliveries []*delivery
	verdict    verdict
	budget     budget
	adder      gradient.Adder
	division   protocol.Division // of the last step
	totals     Totals            // without those that trainer.usage has

	dropsFrom int   // longVector, except in tests
	spareLog  int64 // likewise spareLogBytes
}

// New returns the machine of a peer without links.
func New(c Config) *Machine {
	m := &Machine{config: c, self: newLink(c.Self), wake: protocol.Never, dropsFrom: longVector, spareLog: spareLogBytes}
	m.self.Version = version
	m.self.MinBits = c.MinBits
	m.adder.Alloc = c.Alloc
	m.regroup()
	return m
}

// Step applies an event and returns the effects in order. The slice is valid until the next Step.
func (m *Machine) Step(now protocol.Time, ev Event) []Effect {
	clear(m.effects)
	m.effects = m.effects[:0]
	m.account(now.Sub(m.now))
	m.now = now
	before, isDue := m.self.Status, now >= m.wake
	if m.hasOverslept() {
		m.beginWaking()
	} else if sent, ok := ev.(Sent); ok { // it changes nothing but one link's window
		m.handleSent(sent.To)
		return m.effects
	}
	m.dispatch(ev)
	keepsPlan := !isDue && m.self.Status == before
	if isDone := keepsPlan && (isOutput(ev) || isChunk(ev) && m.passChunks()); !isDone {
		m.listen()
		m.advance()
	}
	m.answerExchange()
	for _, l := range m.links {
		m.flush(l)
		m.wake = min(m.wake, l.repeatAt(), m.checkAt(l))
	}
	return m.effects
}

func (m *Machine) dispatch(ev Event) {
	switch e := ev.(type) {
	case Wake:
	case View:
		m.setView(e)
	case Linked:
		m.addLink(e.Peer)
	case Unlinked:
		m.removeLink(e.Peer)
	case Received:
		m.receive(e)
	case Sent:
		m.handleSent(e.To)
	case Begin:
		m.handleBegin(e)
	case Sample:
		m.handleSample(e)
	case Part:
		m.handlePart(e)
	case Submit:
		m.handleSubmit(e)
	case Exchange:
		m.handleExchange(e)
	case Give:
		m.handleGive(e)
	case Detach:
		m.detach()
	case Hurry:
		m.endWaits()
	default:
		panic(fmt.Sprintf("summing: unknown event %T", ev))
	}
}

func isChunk(ev Event) (is bool) {
	switch e := ev.(type) {
	case Part:
		is = true
	case Received:
		_, is = e.Message.(Chunk)
	}
	return is
}

// passChunks is advance for most events of a round, which change no status and so no plan. It reports whether that was
// all there is to do.
func (m *Machine) passChunks() bool {
	leader := m.leader()
	if leader == nil || !m.self.follows() || m.now < m.verdict.until {
		return false
	}
	m.contribute(leader.Plan)
	sum, _ := m.collect(leader.Plan)
	return sum == nil && !m.answerTrainer()
}

// advance does all that the statuses and chunks allow.
func (m *Machine) advance() {
	m.self.Contact.Waking = m.isWaking()
	m.self.Obstacle = m.ownObstacle()
	if why := m.obstacle(); why != "" || !m.view.Training {
		m.wake = protocol.Never
		m.suspend(why)
		m.updateDeliveries()
		return
	}
	m.checkDrift()
	m.checkFounders()
	m.yieldFork()
	m.sendFillers()
	for {
		m.wake = protocol.Never
		m.updateDeliveries()
		progressed := m.self.follows() && m.trainer.checks.refusal == "" && m.extendLog()
		if answered := m.answerTrainer(); !progressed && !answered {
			break
		}
	}
	m.trimLog()
}

// extendLog works on the next sum, and reports whether it should be called again.
func (m *Machine) extendLog() bool {
	leader := m.leader()
	if leader != nil && leader != m.self {
		m.resign()
		m.cancelCopy()
		m.contribute(leader.Plan)
		m.collect(leader.Plan) // the leader's checksum then finds this peer's ready
		return false
	}
	if source := m.source(); source != nil {
		m.resign()
		awaitsCopy := m.prefersCopy(source) && m.requestCopy()
		return !awaitsCopy && m.catchUp(source)
	}
	if m.requestCopy() {
		m.resign()
		return false
	}
	if m.self.Contact.Waking || leader == nil && !m.isNextLeader() {
		return false
	}
	return m.lead()
}

// Wake returns the time at which the driver must next deliver a Wake event.
func (m *Machine) Wake() protocol.Time { return m.wake }

// passed reports whether a time has come, and otherwise asks to be woken then.
func (m *Machine) passed(t protocol.Time) bool {
	if m.now < t {
		m.wake = min(m.wake, t)
	}
	return m.now >= t
}

// Division says how the peers have divided the trainer's last batch, or why they have not.
func (m *Machine) Division() protocol.Division { return m.division }

// WholeStep returns the time that this peer would need for a step by itself, or 0 if that is unknown. A peer that has
// timed no task gets that of the fastest: it follows the shared steps, whose time would make it seem faster than all.
func (m *Machine) WholeStep() protocol.Duration {
	return cmp.Or(m.trainer.solo.step, m.self.wholeStep(), m.fastestStep())
}

func (m *Machine) setView(v View) {
	for _, peer := range m.view.Peers {
		if l := m.link(peer); l != nil && !slices.Contains(v.Peers, peer) {
			m.disconnect(l)
		}
	}
	if len(v.Peers) < len(m.view.Peers) { // the peer with the slow link may have left
		m.verdict = verdict{}
	}
	if len(v.Peers) > 0 && !slices.Equal(v.Peers, m.view.Peers) {
		m.endSolo()
	}
	m.view = v
	m.self.Speaks = v.Speaks
	m.self.Training = v.Training
	m.listLinks()
}

// regroup runs whenever a peer's list of links has changed.
func (m *Machine) regroup() {
	m.group = []*link{m.self}
	for _, l := range m.links {
		if l.reaches(m.self) {
			m.group = append(m.group, l)
		}
	}
	slices.SortFunc(m.group, byID)
	m.round.attempt = attempt{} // a new link has not got this peer's chunks
}

func byID(a, b *link) int { return cmp.Compare(a.id, b.id) }

// find returns the first peer of the group for which a condition holds, or nil.
func (m *Machine) find(holds func(*link) bool) *link {
	if i := slices.IndexFunc(m.group, holds); i >= 0 {
		return m.group[i]
	}
	return nil
}

func (m *Machine) peer(id ID) *link { return m.find(func(l *link) bool { return l.id == id }) }

func (m *Machine) emit(e Effect) { m.effects = append(m.effects, e) }

func (m *Machine) warn(text string) { m.emit(Notice{Text: text, IsWarning: true}) }

// filter returns the items for which a condition holds, in a new slice.
func filter[T any](items []T, holds func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(items), func(item T) bool { return !holds(item) })
}
