package summing

// This file brings back a peer whose own host was stopped. The others may have found it silent and gone on, while it
// still has their old statuses, and chunks that would complete its old plan.

import "github.com/starling-ml/starling/consensus/protocol"

// maxOversleep is the delay of a timer that counts as a pause. It is less than grace, so a peer notices every pause for
// which another finds it silent.
const maxOversleep = grace / 2

func (m *Machine) hasOverslept() bool {
	return m.wake != protocol.Never && m.now.Sub(m.wake) > maxOversleep
}

// beginWaking discards all that would hold the pause against other peers, and asks each for its current status.
func (m *Machine) beginWaking() {
	m.resign()
	m.dropSamples()
	m.countAbsence(false, 0)
	m.round.opened = m.now
	m.round.voteOpened = m.now
	m.round.interrupted = true
	m.self.Contact.Pauses++
	for _, l := range m.links {
		l.heardAt, l.overdueAt = m.now, protocol.Never
		l.pings++
	}
}

// isWaking reports whether some status may be older than this peer's last pause. It must not lead until then.
func (m *Machine) isWaking() bool {
	return m.find(func(l *link) bool { return l.promises() && !l.silent && !l.hasAnswered() }) != nil
}

// yieldFork gives up a sum that this peer has appended just before its pause, if the others never got it and have
// appended another. Both logs are then equally long, and the tie might make the others discard their step.
func (m *Machine) yieldFork() {
	s := m.self
	if !m.round.interrupted || !s.follows() || m.copy.state != nil {
		return
	}
	hasGoneOn := func(l *link) bool {
		return l.follows() && l.Last != nil && !l.Contact.Waking && s.Head.rivals(l.Head) && m.prevails(s.Head, l.Head)
	}
	if m.find(hasGoneOn) != nil {
		m.disownState()
	}
}
