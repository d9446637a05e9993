package lifecycle

import (
	"maps"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

// census is what a peer knows about who holds one final model. Standings only rise, so neighbours can merge theirs in
// any order. A peer enters its partners together with itself, so a census in which nobody is awaited covers all peers
// that are connected, whatever the graph.
type census struct {
	standings map[consensus.Peer]protocol.Standing
	awaited   map[consensus.Peer]bool // the partners that this peer has entered as awaited
	changed   bool                    // since the last report
}

func (c *census) raise(peer consensus.Peer, to protocol.Standing) {
	if c.standings == nil {
		c.standings = map[consensus.Peer]protocol.Standing{}
		c.awaited = map[consensus.Peer]bool{}
	}
	before, listed := c.standings[peer]
	if to > before && (listed || len(c.standings) < protocol.MaxListed) {
		c.standings[peer] = to
		c.changed = true
	}
}

// with returns the peers that have a standing, sorted.
func (c *census) with(standing protocol.Standing) (peers []consensus.Peer) {
	for peer, s := range c.standings {
		if s == standing {
			peers = append(peers, peer)
		}
	}
	slices.Sort(peers)
	return peers
}

func (c *census) list() (all []protocol.PeerState) {
	for _, peer := range slices.Sorted(maps.Keys(c.standings)) {
		all = append(all, protocol.PeerState{Peer: peer, Standing: c.standings[peer]})
	}
	return all
}

// awaits reports whether this peer waits for a partner to confirm its model. One without a link has
// health.AbsenceTimeout to return.
func (a *agreement) awaits(m *Machine, peer consensus.Peer, p *partner) bool {
	switch {
	case m.nearsTotal(p):
		return true
	case !p.endsAt(a.own.Total) || a.refused[peer]:
		return false
	case p.linked:
		return !a.holds(p.agreement.Final)
	}
	return a.census.standings[peer] != protocol.Confirmed && m.now < p.seen.Add(health.AbsenceTimeout)
}

// countPartners enters this peer's partners in the census.
func (a *agreement) countPartners(m *Machine) {
	c := &a.census
	for peer, p := range m.job.partners.sorted {
		switch {
		case a.awaits(m, peer, p):
			c.raise(peer, protocol.Awaited)
			c.awaited[peer] = true
		case c.awaited[peer]:
			c.raise(peer, protocol.Abandoned)
		case p.endsAt(a.own.Total):
			c.raise(peer, protocol.Absent)
		default:
			c.raise(peer, protocol.Exempt)
		}
	}
}

// awaited returns the peers for which this peer or another one waits, sorted.
func (a *agreement) awaited(m *Machine) []consensus.Peer {
	peers := a.census.with(protocol.Awaited)
	for peer, p := range m.job.partners {
		if a.awaits(m, peer, p) {
			peers = append(peers, peer)
		}
	}
	if len(peers) == 0 && m.now < m.ending.began.Add(health.AbsenceTimeout) {
		peers = a.unlisted(m)
	}
	slices.Sort(peers)
	return slices.Compact(peers)
}

// unlisted returns the members that no peer has entered in the census. A short run can end before the neighbours of a
// new member have heard of it, and that member would wait for the run forever.
func (a *agreement) unlisted(m *Machine) []consensus.Peer {
	return slices.DeleteFunc(slices.Clone(m.config.Members), func(peer consensus.Peer) bool {
		_, listed := a.census.standings[peer]
		return listed || peer == m.config.Self || m.job.partners[peer] != nil
	})
}

// neighboursKnow reports whether no neighbour with the same model still needs this peer's census. The driver may then
// lose the last message when it closes the links.
func (a *agreement) neighboursKnow(m *Machine) bool {
	awaited := func(s protocol.PeerState) bool { return s.Standing == protocol.Awaited }
	for _, p := range m.job.partners {
		if a.holds(p.agreement.Final) && slices.ContainsFunc(p.agreement.Peers, awaited) {
			return false
		}
	}
	return true
}

// Awaited returns the peers for which a peer waits while it ends together with them, sorted. That is the peer itself
// while its trainer has yet to run an Access.
func (m *Machine) Awaited() []consensus.Peer {
	switch e := m.ending; {
	case m.Phase() != Finishing || !e.together():
		return nil
	case m.accessing || e.stage == agreeing && e.agreement.parts.busy():
		return []consensus.Peer{m.config.Self}
	case e.stage != agreeing:
		return m.averagesWith()
	case e.agreement.download != nil:
		return []consensus.Peer{e.agreement.download.donor}
	}
	return m.ending.agreement.awaited(m)
}

// Unconfirmed returns the peers that are not known to have the final model of this peer, sorted. It is nil before the
// agreement has begun.
func (m *Machine) Unconfirmed() []consensus.Peer {
	if m.ending == nil || m.ending.agreement == nil {
		return nil
	}
	standings := m.ending.agreement.census.standings
	peers := slices.Concat(m.config.Members, slices.Collect(maps.Keys(standings)), m.job.partners.required())
	slices.Sort(peers)
	return slices.DeleteFunc(slices.Compact(peers), func(peer consensus.Peer) bool {
		p := m.job.partners[peer] // it may have been awaited before it stated another total
		exempt := standings[peer] == protocol.Exempt || p != nil && !p.endsAt(m.job.Total())
		return peer == m.config.Self || standings[peer] == protocol.Confirmed || exempt
	})
}
