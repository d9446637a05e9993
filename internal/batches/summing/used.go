package summing

// This file keeps an agent's memory at two gradients: its own, and the sum.
//
// An owner drops the other peers' chunks of a long vector as soon as it has added them, and says so in the chunk of the
// sum. If the leader then changes the plan, their senders still have them, and send them again.

// longVector is the bytes from which that memory matters more than the time of sending chunks again.
const longVector = 32 << 20

// dropTerms forgets the chunks with an index that a member has sent for a plan, and reports whether there were any.
func (m *Machine) dropTerms(l *link, p *Plan, index int) (dropped bool) {
	sendsAgain := l != m.self && l.Version > 0
	if !sendsAgain || m.self.Offer.Bytes(p.Bits) < m.dropsFrom {
		return false
	}
	for _, t := range p.Terms {
		if t.Peer == l.id {
			delete(l.inbox, Key{Step: m.self.Head.Step, Vector: p.term(t, m.self.Head), Index: index})
			dropped = true
		}
	}
	return dropped
}

// noteUsed takes note that an owner has dropped this peer's chunks with the index of a chunk of its sum.
func (m *Machine) noteUsed(owner *link, sum Key) {
	r := &m.round
	if sum.Step != m.self.Head.Step {
		return
	}
	for term := range r.terms {
		delete(owner.offered, Key{Step: sum.Step, Vector: term, Index: sum.Index})
	}
	if sum.Vector != r.attempt.vector && r.attempt.again != nil {
		r.attempt.again[sum.Index] = true
	}
}
