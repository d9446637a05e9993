package exchange

import "slices"

import "github.com/starling-ml/starling/consensus/protocol"

// If the driver can read the parameters of a large model during a block, the peer encodes and compares them then. Its
// turn only adds the differences, and so pays for several times as many exchanges.
//
// A fragment whose move waits for the turn is held: its values are out of date, so no other task may read it before.

// overlaps reports whether tasks run during blocks. A slow peer measures its progress at the end of its block.
func (m *Machine) overlaps() bool {
	if !m.readable || !m.large || m.phase != protocol.PhaseTraining {
		return false
	}
	return !slices.ContainsFunc(m.neighbours, m.slowerThan)
}

// planOverlap emits the tasks that can run during the block in flight.
func (m *Machine) planOverlap() {
	if !m.turn.due || !m.overlaps() {
		return
	}
	m.planApplies()
	m.planAnswers()
	m.planAsks()
	if m.turn.due = m.batchIsFull(); m.turn.open() {
		m.emitAccess(true)
	}
}

// maxBatch bounds the values of one Access during a block. If the block ends meanwhile, the trainer waits for it.
const maxBatch = 1 << 22

// batchIsFull reports whether further tasks must wait for the next Access.
func (m *Machine) batchIsFull() bool { return m.inFlight && len(m.turn.jobs)*m.layout.Size >= maxBatch }

// held reports whether a fragment must wait for the turn.
func (m *Machine) held(index int) bool { return m.inFlight && m.fragments[index].held }

// handleOverlapped takes the outcomes of tasks that ran during a block, and leaves their moves to the turn.
func (m *Machine) handleOverlapped(jobs []job, outcomes []protocol.Outcome) {
	for i, j := range jobs {
		switch {
		case outcomes[i].Fault == protocol.FaultBusy:
			m.turn.later = append(m.turn.later, j)
			continue
		case j.task.Op == protocol.OpEncode:
			m.fragments[j.task.Index].held = false
			m.turn.encoded++
		default:
			move := protocol.Task{Op: protocol.OpMove, Index: j.task.Index}
			m.turn.later = append(m.turn.later, job{move, func(protocol.Outcome) {}})
		}
		j.then(outcomes[i])
	}
	if m.turn.afterBlock { // the block has ended meanwhile
		m.plan()
	}
}

// planLater begins a turn with what the block has left to it.
func (m *Machine) planLater() {
	for _, j := range m.turn.later {
		m.fragments[j.task.Index].held = false
	}
	m.turn.jobs, m.turn.later = m.turn.later, nil
}
