package summing

import (
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
)

// patience is how long a peer waits for something whose time it cannot predict.
const patience = 2 * protocol.Second

// leader returns the peer whose plan applies to the head, or nil. Of several, the others resign.
func (m *Machine) leader() *link {
	return m.find(func(l *link) bool { return l.Plan != nil && l.Head == m.self.Head && l.follows() })
}

// isNextLeader reports whether this peer begins to lead. A leader stays one, because it is the first to have each new
// head. Before the first sum, it gives the other trainers a moment to begin.
func (m *Machine) isNextLeader() bool {
	first := m.find(func(l *link) bool { return l.Head == m.self.Head && l.follows() })
	allBegun := len(m.group) > len(m.view.Peers) && m.find((*link).isStarting) == nil
	hasWaited := m.self.Last != nil || allBegun || m.passed(m.round.opened.Add(patience))
	return first == m.self && hasWaited && !m.awaitsDonor()
}

func (l *link) isStarting() bool { return l.Head.Chain == 0 }

// awaitsDonor reports whether this peer has joined without the run's state, and another peer's trainer is about to
// return, perhaps with one. A step in the meantime would leave the path of one machine, and yet beat an early state.
func (m *Machine) awaitsDonor() bool {
	isLoading := func(l *link) bool { return l.Training && l.Phase == Absent && !l.silent }
	return m.trainer.lacksState && m.find(isLoading) != nil && !m.passed(m.round.opened.Add(hungAfter))
}

func (m *Machine) resign() {
	m.self.Plan = nil
	m.round.agenda = nil
}

// lead updates the plan, and reports whether it has appended its sum.
func (m *Machine) lead() bool {
	members := m.members()
	if plan := m.plan(members); !plan.equal(m.self.Plan) {
		m.self.Plan = plan
	}
	plan := *m.self.Plan
	m.contribute(&plan)
	sum, checksum := m.collect(&plan)
	if sum == nil || !m.round.agenda.finished {
		return false
	}
	review := m.review(&plan, members)
	m.judge(&plan, review)
	plan.Order = nil
	plan.Tasks = nil
	m.append(record{Entry: &Entry{Parent: m.self.Head, Plan: plan, Checksum: checksum, Review: review}, sum: sum})
	return true
}

// members returns the peers that are at the head or about to reach it, as far as all have links to each other. The
// leader comes first. No peer joins once all terms are submitted, because the owners would send their slices again.
func (m *Machine) members() []*link {
	members, last := []*link{m.self}, m.self.Last
	isClosed := m.self.Plan != nil && m.round.agenda.finished
	for _, l := range m.group {
		if isClosed && !slices.Contains(m.self.Plan.Members, l.id) {
			continue
		}
		isCurrent := l.Head == m.self.Head || last != nil && l.Head == last.Parent
		isCutOff := func(other *link) bool { return !l.reaches(other) }
		if l != m.self && l.follows() && isCurrent && !slices.ContainsFunc(members, isCutOff) {
			members = append(members, l)
		}
	}
	return members
}
