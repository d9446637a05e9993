package summing

import (
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
)

// copying is the state of a peer that takes the state of another's trainer, because no log leads from its own to that.
type copying struct {
	serial   uint64 // of the last Request
	received []byte // in answer to it
	state    []byte // a complete one, until the trainer has it

	// A peer that cannot keep up would copy all the time, so it waits longer after each copy that was of no use.
	unused    int
	notBefore uint64
}

// maxBackoffs bounds how often a wait doubles.
const maxBackoffs = 10

// hungAfter is the time without a step after which a peer no longer waits for the state of another.
const hungAfter = 600 * protocol.Second

// MaxState returns the most bytes in the state of a trainer whose gradient has some values. It allows for parameters,
// an optimizer's moments and moving averages in float64.
func MaxState(size int) int64 { return 64<<20 + 64*int64(size) }

// requestCopy reports whether another peer has a better state, and asks for it.
func (m *Machine) requestCopy() bool {
	head := m.self.Head
	canGive := func(l *link) bool {
		isPresent := l != nil && l.Phase != Absent && !l.silent
		return isPresent && l.Head.beats(head) && !m.passed(l.movedAt.Add(hungAfter+l.wholeStep()))
	}
	keepsUp := func(l *link) bool { return !l.Full && l.Want == Request{} }
	current := m.peer(m.self.Want.Donor)
	isSending := current != nil && !current.silent && len(m.copy.received) > 0
	if isSending || canGive(current) && keepsUp(current) {
		return true
	}
	var donor *link
	for _, l := range m.group {
		if canGive(l) && (donor == nil || l.At.beats(donor.At)) {
			donor = l
		}
	}
	if donor != current || donor == nil {
		m.cancelCopy()
	}
	if donor != current && donor != nil {
		m.copy.serial++
		// A trainer cannot repeat a step, and ends the current one when it loads the state.
		step := max(head.Step+1, m.trainer.clock, m.copy.notBefore)
		m.self.Want = Request{Donor: donor.id, Step: step, Serial: m.copy.serial}
	}
	return donor != nil
}

// disownState gives the trainer's state a head that no other peer has, and that its former equals beat.
func (m *Machine) disownState() {
	s := m.self
	s.At = Head{Step: s.At.Step, Depth: max(s.At.Depth, 1) - 1, Chain: hash(s.At.Chain, uint64(s.id))}
	m.restartLog(s.At)
}

func (m *Machine) cancelCopy() {
	m.self.Want = Request{}
	m.copy.received = nil
}

// awaitsCopy reports whether a peer has asked for the state that this peer's trainer has now.
func (m *Machine) awaitsCopy(l *link) bool {
	isBusy := len(l.queue) > maxBacklog*m.chunks().count
	return l.Want.Donor == m.self.id && l.Want.Serial != l.served && l.Want.Step <= m.self.At.Step && !isBusy
}

func (m *Machine) handleGive(g Give) {
	if m.self.Phase != Between || m.self.At.Chain == 0 {
		return
	}
	for _, l := range filter(m.group, m.awaitsCopy) {
		l.served = l.Want.Serial
		left := len(g.State)
		for data := range slices.Chunk(g.State, 4*m.chunks().size) {
			left -= len(data)
			l.queue = append(l.queue, Copy{Serial: l.served, Head: m.self.At, Last: left == 0, Data: data})
		}
	}
}

func (m *Machine) receiveCopy(l *link, c Copy) {
	want := m.self.Want
	if l.id != want.Donor || c.Serial != want.Serial {
		return
	}
	size := int64(len(m.copy.received) + len(c.Data))
	if len(c.Data) == 0 || c.Head.Step < want.Step || size > MaxState(m.self.Offer.Size) {
		m.disconnect(l)
		return
	}
	m.copy.received = append(m.copy.received, c.Data...)
	if !c.Last {
		return
	}
	state := m.copy.received
	m.restartLog(c.Head)
	m.copy.state = state
	m.copy.unused = min(m.copy.unused+1, maxBackoffs)
	m.copy.notBefore = c.Head.Step + minRecords<<m.copy.unused
	m.countAbsence(true, maxRecords)
}
