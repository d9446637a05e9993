package exchange

import (
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/seed"
)

// promise is an offer that this peer has accepted. Until it is answered, the peer does not ask about that fragment.
//
// A promise waits for the peer's own ask if that was accepted earlier. Waits therefore form no cycle.
type promise struct {
	from     *neighbour
	id       uint64
	index    int
	deadline protocol.Time     // for the ask
	ask      protocol.Fragment // zero until it arrives
}

// maxAnswers is the number of answers after which a fragment's promises must run out, so that the peer can ask those
// neighbours that never do.
const maxAnswers = 4

func (m *Machine) receiveOffer(n *neighbour, f protocol.Fragment) string {
	if f.ID <= n.lastID {
		return protocol.ReasonKnown
	}
	n.lastID = f.ID
	m.noteOffer(n)
	if !m.accepts(n, f) {
		m.send(n, protocol.Fragment{Kind: protocol.FragmentDecline, ID: f.ID, Index: f.Index})
		return ""
	}
	own := &m.fragments[f.Index]
	if own.ask != nil && own.ask.stage <= offered {
		m.cancelAsk(own.ask)
	}
	own.promised++
	n.promises++
	m.promises = append(m.promises, &promise{from: n, id: f.ID, index: f.Index, deadline: m.now.Add(m.timeout(n))})
	m.send(n, protocol.Fragment{Kind: protocol.FragmentAccept, ID: f.ID, Index: f.Index})
	return ""
}

// slots bounds the asks and answers that a peer holds for its neighbours: in a large model, an eighth of its size.
func (m *Machine) slots() int { return max(m.layout.Count, 64) }

// accepts decides on an offer. It bounds the memory and the time that neighbours can claim.
func (m *Machine) accepts(n *neighbour, f protocol.Fragment) bool {
	own, slots := m.fragments[f.Index], m.slots()
	switch {
	case m.phase == protocol.PhaseJoining || m.stalled() || m.shares || n.timeouts > 1 && m.now < n.resumeAt:
		return false
	case slices.ContainsFunc(m.promises, func(p *promise) bool { return p.from == n && p.index == f.Index }):
		return false
	case len(m.promises)+m.queued(protocol.FragmentAnswer) >= slots:
		return false
	case n.promises+n.queued(protocol.FragmentAnswer) >= m.fairShare(slots):
		return false
	case own.answers >= maxAnswers && (own.promised > 0 && !m.slowerThan(n) || m.yields(f.Index)):
		return false
	case !m.mayRepeat(n, f.Index):
		return false
	case own.ask != nil && own.ask.stage == offered && !m.slowerThan(n) &&
		seed.Derive(own.ask.id, string(m.config.Self)) > seed.Derive(f.ID, string(n.name)):
		return false // of two offers that cross, both peers keep the same one
	}
	return m.phase != protocol.PhaseTraining || m.budget.takeAnswer(n.phase == protocol.PhaseFinishing)
}

func (m *Machine) receiveAsk(n *neighbour, f protocol.Fragment) string {
	for _, p := range m.promises {
		if p.from == n && p.id == f.ID && p.index == f.Index && p.ask.Data == nil {
			p.ask, m.turn.due = f, true
			if m.lags(n, m.fragments[f.Index].position, f.Position) {
				m.catchUpWith(n, f.Index, f.Position)
			}
			return ""
		}
	}
	return protocol.ReasonNoExchange
}

func (m *Machine) planAnswers() {
	m.removePromises(func(p *promise) bool {
		own := &m.fragments[p.index]
		if p.ask.Data == nil || own.ask != nil || m.held(p.index) || m.batchIsFull() {
			return false
		}
		share, gain := m.settle(p)
		catchesUp := m.lags(p.from, own.position, p.ask.Position)
		if catchesUp {
			share = 0
		}
		task := m.moveTask(protocol.OpAnswer, p.from, p.index, p.ask.Data, share)
		task.Gain, task.Compact = gain, p.ask.Compact
		task.Room = m.roomFor(p, gain)
		m.add(task, func(out protocol.Outcome) {
			reply := protocol.Fragment{Kind: protocol.FragmentDecline, ID: p.id, Index: p.index}
			if m.exchanged(p.from, p.index, nil, out) {
				reply.Kind, reply.Share, reply.Data = protocol.FragmentAnswer, out.Rest, out.Data
				reply.Compact = m.compacts(p.from)
				if catchesUp {
					reply.Share = 0
				}
				reply.Position = own.answer(p.ask.Position, out)
			}
			m.send(p.from, reply)
		})
		own.answers++
		m.markMet(p.from, p.index)
		return true
	})
}

// dropPromises removes the promises that match and tells their senders.
func (m *Machine) dropPromises(match func(*promise) bool) {
	m.removePromises(func(p *promise) bool {
		drop := match(p)
		if drop {
			m.send(p.from, protocol.Fragment{Kind: protocol.FragmentDecline, ID: p.id, Index: p.index})
		}
		return drop
	})
}

func (m *Machine) removePromises(match func(*promise) bool) {
	m.promises = slices.DeleteFunc(m.promises, func(p *promise) bool {
		remove := match(p)
		if remove {
			m.fragments[p.index].promised--
			p.from.promises--
		}
		return remove
	})
}
