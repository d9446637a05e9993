package exchange

import (
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
)

// average is the sequence of exchanges after a shared step; see butterfly. For each fragment, a peer either only asks
// or only answers, so no offers cross. A sequence that is cut short leaves each peer with an average of some peers.
type average struct {
	peers     []*neighbour // that have trained a regular portion of the step, by name, with nil for this peer
	routes    []route      // by fragment; nil before the portions have arrived, and at a spare peer
	irregular bool         // an exchange has failed, or was neither on a route nor with a spare peer
}

// route holds the remaining exchanges of one fragment.
type route struct {
	pairings []pairing // with indexes into average.peers
	done     int
	asks     bool
}

func (m *Machine) planRoutes() {
	s := &m.sharing
	if s.own.Spare {
		return
	}
	at, _ := slices.BinarySearchFunc(m.neighbours, m.config.Self, byName)
	s.peers = slices.DeleteFunc(slices.Insert(slices.Clone(m.neighbours), at, nil), func(n *neighbour) bool {
		return n != nil && n.batch.RegularStep() != s.own.Step
	})
	count := len(s.peers)
	var weights []float64
	for _, p := range m.portions() {
		weights = append(weights, p.Fraction())
	}
	s.routes = make([]route, len(m.fragments))
	for index := range s.routes {
		first := index / 2 % count // the peers take turns in the places that have more exchanges
		self := (slices.Index(s.peers, nil) + count - first) % count
		pairings := butterfly(slices.Concat(weights[first:], weights[:first]), self)
		for i, p := range pairings {
			pairings[i].with = (p.with + first) % count
		}
		s.routes[index] = route{pairings: pairings, asks: isEven(self) == (index%2 == 0)}
	}
}

// portions returns those of average.peers.
func (m *Machine) portions() (all []protocol.Portion) {
	for _, n := range m.sharing.peers {
		if n == nil {
			all = append(all, m.sharing.own.Portion)
		} else {
			all = append(all, n.batch.Portion)
		}
	}
	return all
}

// nextOn returns the partner in the next exchange on the route of a fragment, or nil.
func (a *average) nextOn(index int) *neighbour {
	if a.routes == nil || len(a.routes[index].pairings) == 0 {
		return nil
	}
	return a.peers[a.routes[index].pairings[0].with]
}

func (r *route) advance() {
	r.pairings = r.pairings[1:]
	r.done++
}

// skipAbsent removes the next exchanges of each route while their partners have left the step, or average it among
// other peers because a portion has arrived near their deadline.
func (m *Machine) skipAbsent() {
	s := &m.sharing
	absent := func(n *neighbour) bool {
		return n != nil && (n.gone || n.batch.Step != s.own.Step || n.batch.Peers > 0 && n.batch.Peers != len(s.peers))
	}
	for index := range s.routes {
		for absent(s.nextOn(index)) {
			if a := m.fragments[index].ask; a != nil && a.to == s.nextOn(index) && a.stage != answered {
				m.cancelAsk(a)
			}
			s.routes[index].advance()
			s.irregular = true
		}
	}
}

// passed records the end of an exchange that was offered after a step.
func (s *sharing) passed(n *neighbour, index int, step float64) {
	n.paired[index] = step
	if step == s.own.Step && s.nextOn(index) == n {
		s.routes[index].advance()
	} else if !n.batch.Spare {
		s.irregular = true
	}
}

// isEarly reports whether an ask must wait for earlier exchanges of its route.
func (s *sharing) isEarly(p *promise) bool {
	if p.step != s.own.Step || s.own.Spare {
		return false
	}
	next := s.nextOn(p.index)
	return s.stage == awaiting || next != nil && next != p.from && !s.routes[p.index].asks
}

// owed returns the spare peer that has waited longest for this peer's ask about a fragment, or nil.
func (m *Machine) owed(index int) (oldest *neighbour) {
	s := &m.sharing
	if s.routes == nil {
		return nil
	}
	asker := index // the peers take turns, by fragment and by spare peer
	for _, n := range m.neighbours {
		if slices.Contains(s.peers, n) {
			continue
		}
		asker = (asker + 1) % len(s.peers)
		b := &n.batch
		waits := b.Spare && n.paired[index] < b.Step && b.Step <= s.own.Step && n.hasModel()
		if waits && s.peers[asker] == nil && (oldest == nil || b.Step < oldest.batch.Step) {
			oldest = n
		}
	}
	return oldest
}

// planAverage is planAsks after a shared step. It has no window and no budget, because no ask grows stale while the
// peers wait, and the wait has a deadline.
func (m *Machine) planAverage() {
	s := &m.sharing
	room := m.layout.Count - m.queued(protocol.FragmentAsk)
	for index, r := range s.routes {
		if f := &m.fragments[index]; f.ask != nil || f.promised > 0 || room <= 0 {
			continue
		}
		const lastClass = protocol.ScaleClasses - 1 // the distance differs from one exchange of a route to the next
		next := s.nextOn(index)
		if next != nil && r.asks {
			m.beginAsk(&ask{index: index, to: next, share: r.pairings[0].share}, min(r.done, lastClass))
			room--
		} else if spare := m.owed(index); next == nil && spare != nil {
			m.beginAsk(&ask{index: index, to: spare}, lastClass)
			room--
		}
	}
}

// averageIsDone reports whether all exchanges of this step have ended. No peer waits for the answer of a spare one,
// which enters the next average.
func (m *Machine) averageIsDone() bool {
	s := &m.sharing
	for index := range m.fragments {
		met := func(n *neighbour) bool { return n.paired[index] >= s.own.Step }
		awaitsAsk := s.own.Spare && !slices.ContainsFunc(m.neighbours, met)
		mustAsk := m.fragments[index].ask == nil && m.owed(index) != nil
		if awaitsAsk || mustAsk || s.nextOn(index) != nil {
			return false
		}
	}
	return true
}
