package summing

// This file takes the state of another peer's trainer, because no log leads from this peer's own to that. The donor's
// side is in give.go.

import (
	"fmt"

	"github.com/starling-ml/starling/consensus/protocol"
)

// copying is the receiver's side. The trainer loads a state only when all of it has arrived with the right checksum.
type copying struct {
	serial  uint64 // of the last Request
	partial partial
	state   [][]byte // a complete one, until the trainer has it
	taken   int64    // the bytes before that, which the driver has taken

	// A peer that cannot keep up would copy all the time, so it waits longer after each copy that was of no use.
	unused    int
	notBefore uint64
}

// partial is the beginning of a state. It outlasts its link by maxIdle.
type partial struct {
	donor ID
	Prefix
	pieces    [][]byte // the last of its bytes
	taken     int64    // the others
	checksum  uint32   // of all
	arrivedAt protocol.Time
}

// maxBackoffs bounds how often a wait doubles.
const maxBackoffs = 10

// hungAfter is the time without a step after which a peer no longer waits for the state or the vote of another.
const hungAfter = 600 * protocol.Second

// MaxState returns the most bytes in the state of a trainer whose gradient has some values. It allows for parameters,
// an optimizer's moments and moving averages in float64.
func MaxState(size int) int64 { return 64<<20 + 64*int64(size) }

// awaitsPiece reports whether a transfer is under way, even if its link is down for a moment.
func (m *Machine) awaitsPiece() bool {
	p := &m.copy.partial
	return p.Bytes > 0 && !m.passed(p.arrivedAt.Add(maxIdle))
}

// prefersCopy reports whether a trainer that has just begun should skip the sums of a source's log. One that divides
// calls would need a forward pass over the whole batch for each, and might never catch up. Only a loop with a total
// can skip.
func (m *Machine) prefersCopy(source *link) bool {
	s := m.self
	hasJustBegun := s.Last == nil && m.copy.unused == 0
	return s.Offer.Calls && s.Offer.Total > 0 && hasJustBegun && source.Head.Step > s.Head.Step+minRecords
}

// prevails reports whether a peer at other gives up its state for h. Of two states that are equally far, that of the
// speaker prevails. A plain loop takes a step before it joins, so a host with another model has other moments, and the
// peers that took its state could not vote on its first gradients.
func (m *Machine) prevails(h, other Head) bool {
	speaker := m.find(func(l *link) bool { return l.Speaks && l.Version > 0 && l.follows() && !l.Standing.IsExcluded() })
	if speaker != nil && h.rivals(other) && (h == speaker.Head || other == speaker.Head) {
		return h == speaker.Head
	}
	return h.beats(other)
}

// requestCopy reports whether another peer has a better state, and asks for it.
func (m *Machine) requestCopy() bool {
	if m.awaitsPiece() {
		if donor := m.peer(m.copy.partial.donor); donor != nil && m.self.Want.Donor != donor.id {
			m.request(donor)
		}
		return true
	}
	head := m.self.Head
	canGive := func(l *link) bool {
		isPresent := l != nil && l.Phase != Absent && !l.silent
		return isPresent && m.prevails(l.Head, head) && !m.passed(l.movedAt.Add(hungAfter+l.wholeStep()))
	}
	keepsUp := func(l *link) bool { return !l.Full && l.Want == Request{} }
	current := m.peer(m.self.Want.Donor)
	if canGive(current) && keepsUp(current) {
		return true
	}
	var donor *link
	for _, l := range m.group {
		if canGive(l) && (donor == nil || m.prevails(l.At, donor.At)) {
			donor = l
		}
	}
	if donor == nil {
		m.cancelCopy()
	} else if donor != current {
		m.request(donor)
	}
	return donor != nil
}

func (m *Machine) request(donor *link) {
	c := &m.copy
	if c.partial.donor != donor.id || donor.Version == 0 {
		c.partial = partial{}
	}
	c.serial++
	// A trainer cannot repeat a step, and ends the current one when it loads the state.
	step := max(m.self.Head.Step+1, m.trainer.clock, c.notBefore)
	m.self.Want = Request{Donor: donor.id, Step: step, Serial: c.serial, Has: c.partial.Prefix}
}

// disownState gives the trainer's state a head that no other peer has, and that its former equals beat.
func (m *Machine) disownState() {
	s := m.self
	s.At = Head{Step: s.At.Step, Depth: max(s.At.Depth, 1) - 1, Chain: hash(s.At.Chain, uint64(s.id))}
	m.restartLog(s.At)
}

func (m *Machine) cancelCopy() {
	m.self.Want = Request{}
	m.copy.partial = partial{}
}

func (m *Machine) receiveCopy(l *link, c Copy) {
	want, p := m.self.Want, &m.copy.partial
	if l.id != want.Donor || c.Serial != want.Serial {
		return
	}
	if l.Version == 0 { // it sends one state, from the beginning
		c.Offset, c.Size = p.Bytes, 0
	}
	if c.Offset == 0 {
		*p = partial{donor: l.id, Prefix: Prefix{Head: c.Head, Size: c.Size}}
	}
	if fault := m.faultOf(l, c); fault != "" {
		m.rejectCopy(l, fault)
		return
	}
	p.pieces = append(p.pieces, c.Data)
	p.Bytes += int64(len(c.Data))
	p.checksum = extendChecksum(p.checksum, c.Data)
	p.arrivedAt = m.now
	switch {
	case !c.Last:
	case l.Version > 0 && p.checksum != c.Checksum:
		m.rejectCopy(l, "its checksum is wrong")
	default:
		state, taken := p.pieces, p.taken
		m.restartLog(c.Head)
		m.copy.state, m.copy.taken = state, taken
		m.trainer.checks.unconfirmed = []ID{l.id} // the state brings the donor's record
		m.deferCopy(c.Head.Step)
		m.countAbsence(true, maxRecords)
	}
}

// HasPieces reports whether TakePieces would return any. The trainer then waits, and gets no Apply before the Load.
func (m *Machine) HasPieces() bool {
	p := &m.copy.partial
	return len(p.pieces) > 0 && p.Size > 0 && m.trainer.asks && m.self.At == m.self.Head
}

// TakePieces hands over what has arrived of a state since the last call, so that the trainer can read it during the
// transfer. It has yet to be checked. Pieces at offset 0 replace earlier ones, and Apply, Alone and Whole void them.
func (m *Machine) TakePieces() (pieces [][]byte, offset, size int64) {
	if !m.HasPieces() {
		return nil, 0, 0
	}
	p := &m.copy.partial
	pieces, offset = p.pieces, p.taken
	p.pieces, p.taken = nil, p.Bytes
	return pieces, offset, p.Size
}

// faultOf returns why a piece cannot continue the partial state, or "".
func (m *Machine) faultOf(l *link, c Copy) string {
	end, limit := c.Offset+int64(len(c.Data)), MaxState(m.self.Offer.Size)
	switch {
	case m.copy.partial.Prefix != Prefix{Head: c.Head, Size: c.Size, Bytes: c.Offset}:
		return "a piece is missing"
	case len(c.Data) == 0 || len(c.Data) < minPiece && !c.Last:
		return "a piece is too short"
	case c.Head.Step < m.self.Want.Step:
		return "it is older than this peer has asked for"
	case l.Version > 0 && (end > c.Size || c.Last != (end == c.Size)):
		return fmt.Sprintf("it does not end after its %d bytes", c.Size)
	case max(end, c.Size) > limit:
		return fmt.Sprintf("it has more than the %d bytes that this model allows", limit)
	}
	return ""
}

func (m *Machine) rejectCopy(l *link, fault string) {
	m.warn("this peer has discarded the state of another, because " + fault + "; it asks again")
	m.deferCopy(min(m.copy.partial.Head.Step, l.Head.Step))
	m.cancelCopy()
	m.disconnect(l)
}

// deferCopy runs after a state has arrived. The next one must be some steps later.
func (m *Machine) deferCopy(step uint64) {
	m.copy.unused = min(m.copy.unused+1, maxBackoffs)
	m.copy.notBefore = step + minRecords<<m.copy.unused
}
