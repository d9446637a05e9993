package summing

// This file gives the state of this peer's trainer to the peers that ask for it. They share one snapshot, so that a
// donor needs the memory of one state. hold.go makes the run wait for them.

import (
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
)

// snapshot is a state that the trainer has given, or is giving.
type snapshot struct {
	head Head
	Give
}

// stage is how far a delivery has come.
type stage int

const (
	asked   stage = iota // the trainer has yet to give the state
	sending              // also while the link is down
	arrived              // the receiver loads the state, and applies the sums since
)

// delivery follows one receiver from its request until it can train. It outlasts its link by maxIdle.
type delivery struct {
	to      ID
	stage   stage
	serial  uint64 // of the Request; 0 while that is interrupted
	isLevel bool   // the receiver was as far as this peer when it asked

	state      *snapshot // only while sending
	head       Head      // of that state
	size, sent int
	furthest   int           // that sent has been
	sendingAt  protocol.Time // when it began
	progressAt protocol.Time
	reached    Head // the receiver's, after the arrival

	wait wait
}

const (
	// minPiece is the size of the smallest Copy other than the last.
	minPiece = 4 * minChunk
	// maxIdle is how long both ends keep a transfer that has stopped. A link that drops returns within a few seconds.
	maxIdle = 10 * protocol.Second
)

func (m *Machine) deliveryTo(id ID) *delivery {
	if i := slices.IndexFunc(m.deliveries, func(d *delivery) bool { return d.to == id }); i >= 0 {
		return m.deliveries[i]
	}
	return nil
}

// updateDeliveries follows the statuses of the receivers.
func (m *Machine) updateDeliveries() {
	m.deliveries = slices.DeleteFunc(m.deliveries, func(d *delivery) bool { return !m.follow(d) })
	for _, l := range m.group {
		if l.Want.Donor == m.self.id && l.Want.Serial != l.served {
			m.accept(l)
		}
	}
	m.updateHold()
}

// follow reports whether a delivery goes on.
func (m *Machine) follow(d *delivery) bool {
	l := m.peer(d.to)
	if d.state != nil && !d.state.IsComplete() && !m.isGiving() { // the trainer has failed
		d.askAgain()
	}
	isWanted := l != nil && l.Want.Donor == m.self.id && l.Want.Serial == d.serial
	switch {
	case d.stage == arrived:
		return m.catchesUp(d, l)
	case d.stage == asked || isWanted:
		return isWanted
	case l == nil:
	case l.Head == d.head || m.leadsFrom(l.Head):
		d.stage = arrived
		d.state = nil
		return m.catchesUp(d, l)
	case l.Phase == Absent || l.Want.Donor != 0 && l.Want.Donor != m.self.id:
		return false
	}
	d.serial = 0
	return !m.passed(d.progressAt.Add(maxIdle))
}

// catchesUp reports whether a receiver that has the state is still on its way to the head.
func (m *Machine) catchesUp(d *delivery, l *link) bool {
	if l == nil || l.Phase == Absent || !m.leadsFrom(l.Head) {
		return false
	}
	if l.At != d.reached {
		d.reached = l.At
		d.progressAt = m.now
	}
	return !m.hasBegun(l)
}

// accept begins to serve a request, or continues with the state of which its peer has the beginning.
func (m *Machine) accept(l *link) {
	l.served = l.Want.Serial
	d, has := m.deliveryTo(l.id), l.Want.Has
	if d == nil {
		d = &delivery{to: l.id, progressAt: m.now, isLevel: l.Head.rivals(m.self.Head)}
		m.deliveries = append(m.deliveries, d)
	}
	d.serial = l.Want.Serial
	if s := d.state; s != nil && s.head == has.Head && has.Size == s.Bytes() && has.Bytes < has.Size {
		d.sent = int(has.Bytes)
	} else if s := m.currentState(); s != nil && s.head.Step >= l.Want.Step {
		m.beginSending(d, s)
	} else {
		d.askAgain()
	}
}

func (m *Machine) beginSending(d *delivery, s *snapshot) {
	*d = delivery{
		to: d.to, stage: sending, serial: d.serial, isLevel: d.isLevel, wait: d.wait,
		state: s, head: s.head, size: cap(s.state), sendingAt: m.now, progressAt: m.now,
	}
}

func (d *delivery) askAgain() {
	*d = delivery{to: d.to, serial: d.serial, isLevel: d.isLevel, progressAt: d.progressAt}
}

// currentState returns a snapshot from which the log still leads to the head, or nil.
func (m *Machine) currentState() *snapshot {
	for _, d := range m.deliveries {
		if d.state != nil && m.leadsFrom(d.head) {
			return d.state
		}
	}
	return nil
}

// takesGive reports whether a delivery waits for the state that the trainer has now.
func (m *Machine) takesGive(d *delivery) bool {
	l := m.peer(d.to)
	return d.stage == asked && l != nil && l.Want.Step <= m.self.At.Step
}

// prepareGive reports whether the trainer must give its state after a sum. That replaces a stale snapshot, except for
// an agent of release 0.5.0, which cannot begin anew.
func (m *Machine) prepareGive(r record) bool {
	if !slices.ContainsFunc(m.deliveries, m.takesGive) || m.currentState() != nil || !m.isFinite(r) {
		return false
	}
	for _, d := range m.deliveries {
		if l := m.peer(d.to); d.stage == sending && (l == nil || l.Version > 0) {
			d.askAgain()
		}
	}
	return true
}

// isGiving reports whether the trainer has yet to give all of the state for which its instruction has asked.
func (m *Machine) isGiving() bool {
	return m.trainer.gives && m.self.Phase == Between && m.self.At.Chain != 0
}

func (m *Machine) handleGive(g Give) {
	if !m.isGiving() {
		return
	}
	m.trainer.gives = !g.IsComplete()
	s := &snapshot{head: m.self.At}
	for _, d := range m.deliveries {
		if d.state != nil && !d.state.IsComplete() {
			s = d.state
		}
	}
	s.Give = g
	for _, d := range filter(m.deliveries, m.takesGive) {
		m.beginSending(d, s)
	}
}

func (m *Machine) pieceSize() int { return 4 * m.chunks().size }

// nextPiece returns the next message of a state for a link, or nil.
func (m *Machine) nextPiece(l *link) Message {
	d := m.deliveryTo(l.id)
	if d == nil || d.state == nil || d.serial == 0 || d.sent == d.size {
		return nil
	}
	first, end := d.sent, min(d.sent+m.pieceSize(), d.size)
	if end > len(d.state.state) || l.Version == 0 && !d.state.IsComplete() { // such a peer could not begin anew
		return nil
	}
	if d.sent = end; end > d.furthest {
		d.furthest = end
		d.progressAt = m.now
	}
	c := Copy{Serial: d.serial, Head: d.head, Size: int64(d.size), Offset: int64(first), Data: d.state.state[first:end]}
	if c.Last = end == d.size; c.Last {
		c.Checksum = d.state.checksum
	}
	return c
}

// StateBytes returns the size of the largest state that the machine is sending or receiving. When that falls, the
// driver may return the memory to the system.
func (m *Machine) StateBytes() int64 {
	bytes := m.copy.partial.Bytes
	for _, d := range m.deliveries {
		if d.state != nil {
			bytes = max(bytes, int64(d.size))
		}
	}
	return bytes
}
