package lifecycle

import (
	"maps"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/lineage"
	"github.com/starling-ml/starling/consensus/protocol"
)

// This file chooses the donors of a peer of recipe trickle, which fetches its model over its links.

// donates reports whether a joining peer of recipe trickle fetches over a link.
func (m *Machine) donates(t *meeting) bool {
	return m.fetch != nil && t.theirs.ID != 0 && lineage.Donates(t.theirs, m.meetings.source, m.fetch.want.Majority)
}

// chooseSource selects the lineage from which a joining peer of recipe trickle fetches. It keeps one that has a donor.
func (m *Machine) chooseSource() {
	all := m.meetings
	if m.fetch == nil || m.join != nil || m.ending != nil ||
		slices.ContainsFunc(slices.Collect(maps.Values(all.with)), m.donates) {
		return
	}
	var reports []consensus.Lineage
	heard := 0
	for _, peer := range all.peers() {
		if r := all.with[peer].theirs; r.Opening {
			if heard++; r.ID != 0 {
				reports = append(reports, r)
			}
		}
	}
	if m.fetch.received {
		if len(reports) > 0 && all.source.ID != 0 { // the parts so far are of no use
			m.rejoin(consensus.Lineage{})
		}
		return
	}
	all.source = consensus.Lineage{}
	for _, i := range lineage.Choose(reports, m.fetch.want) {
		if reports[i].Length >= all.source.Length {
			all.source = reports[i]
		}
	}
	if m.witnesses(all.source.ID) <= m.recipe.Options().Attackers && heard < m.degree() && m.fetch.want.Majority {
		all.source = consensus.Lineage{}
	}
	m.decideAll()
	if m.fetch.want.Lineage != 0 && all.source.ID == 0 && heard >= m.degree() { // the donor has given it up in turn
		m.forward(consensus.StateFetched{})
	}
}

// reopen sends a new opening report on every link, once a peer of recipe trickle has its model.
func (m *Machine) reopen() {
	for _, peer := range m.meetings.peers() {
		m.reopenLink(m.meetings.with[peer])
	}
}

// reopenUnused does so on the links that are not in use, once a peer has stopped at the total.
func (m *Machine) reopenUnused() {
	if m.meetings == nil {
		return
	}
	for _, peer := range m.meetings.peers() {
		if t := m.meetings.with[peer]; !t.open() && t.verdict != protocol.Unrelated {
			m.reopenLink(t)
		}
	}
}

func (m *Machine) reopenLink(t *meeting) {
	if !t.joined.Compares {
		return
	}
	t.own = m.opening(t.joined)
	if !t.open() {
		t.verdict = ""
	}
	m.undecided = true
	m.emit(consensus.Send{To: t.joined.Peer, Message: t.own})
}
