package exchange

import (
	"fmt"
	"math"

	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

// turn is the work on the parameters between two blocks, and that during the block before; see overlap.go.
type turn struct {
	number     uint64
	jobs       []job // not empty while an Access is in flight
	overlapped bool  // that Access has Overlaps
	later      []job // left by the tasks during the block
	encoded    int   // asks that were encoded during the block
	due        bool  // there may be a new task for the block
	afterBlock bool
	copied     bool // a part was read or written

	// These are reported at the end of the turn.
	steps        int
	sentBytes    int
	ownWeight    float64
	ownInfluence float64
	suspects     []protocol.Peer
}

// job is a task, and what follows from its outcome.
type job struct {
	task protocol.Task
	then func(protocol.Outcome)
}

func (m *Machine) add(task protocol.Task, then func(protocol.Outcome)) {
	m.turn.jobs, m.fragments[task.Index].held = append(m.turn.jobs, job{task, then}), m.inFlight
}

func (t *turn) open() bool { return len(t.jobs) > 0 }

// proceed runs after every event. A peer that trains begins a block as soon as its turn has ended.
// The other peers take a turn whenever there is work.
func (m *Machine) proceed() {
	if !m.started || m.stopped {
		return
	}
	if m.phase == protocol.PhaseJoining {
		m.continueJoin()
	}
	switch {
	case m.turn.open():
	case m.phase == protocol.PhaseTraining:
		if !m.inFlight {
			m.beginBlock()
		}
		m.planOverlap()
	default:
		m.plan()
		m.stopped = m.finished()
	}
}

// plan emits the tasks of a turn. Their order lets one fragment end an exchange, answer others and begin the next.
func (m *Machine) plan() {
	if m.phase == protocol.PhaseJoining {
		m.planHashes()
		m.planWrites()
	} else {
		m.planLater()
		m.planApplies()
		m.planAnswers()
		m.planCatchUp()
		m.planReads()
		if !m.overlaps() {
			m.planAsks()
		}
	}
	m.planCheck()
	switch {
	case m.turn.open():
		m.emitAccess(false)
	case m.turn.afterBlock:
		m.report(0)
	}
}

func (m *Machine) emitAccess(overlaps bool) {
	t := &m.turn
	t.number, t.overlapped = t.number+1, overlaps
	access := protocol.Access{Number: t.number, Overlaps: overlaps, Tasks: make([]protocol.Task, len(t.jobs))}
	for i, j := range t.jobs {
		access.Tasks[i] = j.task
	}
	m.emit(access)
}

const (
	// maxUnchecked is the number of blocks for which a peer with neighbours relies on exchanges to find a divergence.
	maxUnchecked = 64
	// deviceCheckPeriod is the number of blocks between two checks on an accelerator, which each of them leaves idle.
	deviceCheckPeriod = 16
)

// planCheck checks the fragments in rotation while no other task reads them.
func (m *Machine) planCheck() {
	if m.turn.open() {
		m.lastBusy = m.blocks
		return
	}
	unchecked := len(m.neighbours) == 0 || m.blocks > m.lastBusy+maxUnchecked
	if m.turn.afterBlock && unchecked && (!m.onDevice || m.blocks%deviceCheckPeriod == 1) && m.budget.takeAsk() {
		index := int(m.turn.number % uint64(m.layout.Count))
		m.add(protocol.Task{Op: protocol.OpCheck, Index: index}, func(protocol.Outcome) {})
	}
}

func (m *Machine) handleAccessed(done protocol.Accessed) {
	jobs := m.turn.jobs
	if done.Number != m.turn.number || len(jobs) == 0 {
		m.ignore("", protocol.ReasonOldBlock)
		return
	}
	if len(done.Outcomes) != len(jobs) {
		panic(fmt.Sprintf("consensus: store returned %d outcomes for %d tasks", len(done.Outcomes), len(jobs)))
	}
	if m.turn.jobs = nil; m.turn.overlapped {
		m.handleOverlapped(jobs, done.Outcomes)
		return
	}
	for _, out := range done.Outcomes {
		if out.Fault == protocol.FaultDiverged {
			m.diverge(protocol.Diverged{What: health.OutOfBounds, At: out.At}, 0)
			m.refetch()
			return
		}
	}
	for i, out := range done.Outcomes {
		jobs[i].then(out)
	}
	if m.phase != protocol.PhaseJoining {
		m.report(len(jobs) + m.turn.encoded)
	}
}

// exchanged records the outcome of an answer or, if a is not nil, of this peer's ask. It reports whether the data
// were usable.
func (m *Machine) exchanged(n *neighbour, index int, a *ask, out protocol.Outcome) bool {
	if out.Fault != 0 {
		m.reject(n, out)
		return false
	}
	moved, gain, decoded := float64(float64(out.Share)*out.Decoded), 1.0, out.Decoded >= 0.5
	if a != nil {
		gain = float64(max(a.gain, 1))
	}
	n.timeouts, n.weight, n.influence = 0, n.weight+moved, n.influence+float64(gain*moved)
	m.turn.ownWeight += out.Decoded - moved
	if decoded || a != nil { // only the asking peer gets samples of the other blocks
		m.recordDistance(n, index, out)
	}
	switch f := &m.fragments[index]; {
	case decoded && a != nil && a.began < max(f.lag.at, m.finish.began): // it predates missed progress or the last steps
	case decoded:
		f.lag.exchanges, n.retried[index] = max(f.lag.exchanges-1, 0), false
		m.countFinal(n, f, a != nil)
	case a != nil: // it has only found the scales, so the same pair is due once more
		if n.retried[index] = !n.retried[index]; n.retried[index] {
			n.met[index] = -1
		}
	}
	return true
}

// reject reports unusable data, and expels a sender whose values have exploded.
func (m *Machine) reject(n *neighbour, out protocol.Outcome) {
	if out.Fault == protocol.FaultMalformed {
		m.ignore(n.name, protocol.ReasonMalformed)
		m.timedOut(n)
		return
	}
	m.ignore(n.name, protocol.ReasonPoison)
	if !n.expelled && !n.gone {
		root := math.Sqrt(float64(m.layout.Size))
		n.expelled = true
		m.emit(protocol.Expel{
			Peer: n.name, Seq: n.lastID, Reason: protocol.Exploded,
			Value: float32(min(out.Distance/root, math.MaxFloat32)), Usual: float32(out.Norm / root),
		})
	}
}
