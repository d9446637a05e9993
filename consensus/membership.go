package consensus

// rewired takes a new member list and graph. Neighbours that stay keep what was agreed with them.
func (m *Machine) rewired(r Rewired) {
	before := m.view.linkedNeighbours()
	m.view.rewire(m.config.Self, r)
	for _, n := range before {
		if m.link != nil && m.view.find(n.name) != n {
			m.link.lost(m, n)
		}
	}
	if m.division != nil {
		m.division.Rewired()
	}
	if w, ok := m.rule.(rewirer); ok {
		w.rewired(m)
	}
	for _, n := range m.view.neighbours {
		if n.live && n.queued < m.last.Seq {
			m.greet(n)
		}
	}
	m.hearHeld()
}

// greet gives a neighbour that became live our last publish, so that it has a replica at once and,
// where rounds are in step, learns the round.
func (m *Machine) greet(n *neighbour) {
	if m.last.Seq > 0 {
		m.resend(n)
	}
	m.rule.greet(m, n)
	if m.division != nil {
		m.division.LinkUp(n.name)
	}
}

// joined counts a neighbour as live.
func (m *Machine) joined(name Peer) {
	known := m.view.linked[name]
	n := m.view.link(name)
	switch {
	case n != nil:
		m.greet(n)
	case known:
		m.ignore(name, ReasonKnown)
	default:
		m.ignore(name, ReasonNotNeighbour)
	}
}

// left stops waiting for a neighbour.
func (m *Machine) left(name Peer) {
	n := m.view.find(name)
	switch {
	case n == nil:
		m.ignore(name, ReasonNoLink)
		m.view.unlink(name)
	case !n.live:
		m.ignore(name, ReasonKnown)
	default:
		if m.link != nil {
			m.link.lost(m, n)
		}
		m.parted(n)
	}
}

// parted stops waiting for a neighbour with which nothing is open any more.
func (m *Machine) parted(n *neighbour) {
	if n.busy() && n.queued == m.flight.seq {
		m.land()
	}
	m.view.unlink(n.name)
	m.watchPaces()
}

// leave ends this peer. What its recipe conserves goes to its neighbours, with a last estimate.
func (m *Machine) leave() {
	if m.phase == training {
		m.emit(CancelTrain{Block: m.block.number})
	}
	m.phase = gone
	if t, ok := m.rule.(testator); ok && m.view.live() > 0 {
		t.bequeath(m)
		m.publish(0, false)
	}
}
