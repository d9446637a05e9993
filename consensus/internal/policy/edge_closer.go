package policy

import (
	"math"
	"slices"

	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/protocol"
)

// EdgeCloser closes a round as soon as both ends of a wanted edge have finished it. Each edge is used once in a
// cycle, and the edges of a cycle connect all peers, so no peer starves.
//
// An end that holds both estimates floods Established, and every receiver closes the round. Several edges may close
// the same round. All count as used, even if their ends have already declined each other; such an edge is mixed in
// the next cycle. A peer adopts any higher cycle number that it receives.
type EdgeCloser struct {
	Cover Cover
	// Released is the cover of releases before 0.6.0, or nil if that is Cover. Peers with different covers would wait
	// for each other for ever, so all use this one from releasedCycle on.
	Released Cover

	reach     Reachability
	version   int // of the membership
	epoch     uint64
	reachable []bool // by vertex
	maxRounds int    // in a cycle: the number of other reachable members
	maxEdges  int    // in a cycle: the edges of the graph

	cycle uint64
	used  []Edge // in this cycle
	open  uint64 // first round not known to be closed

	partner      protocol.Peer // other end of this peer's edge that closed a round
	partnerRound uint64        // that round plus 1; 0: none
}

// Edge joins two vertices, the lower one first.
type Edge [2]int

func edgeBetween(m *engine.Machine, a, b protocol.Peer) Edge {
	u, v := m.Membership().Roster.VertexOf(a), m.Membership().Roster.VertexOf(b)
	return Edge{min(u, v), max(u, v)}
}

// Cover decides which edges make up a cycle.
type Cover interface {
	// Init starts a cycle over the reachable vertices, which are nil if this peer is not a member.
	Init(membership protocol.Rewired, reachable []bool)
	// Reset starts another cycle over the same vertices.
	Reset()
	// Wants reports whether using e advances the cycle.
	Wants(e Edge) bool
	// Mark records the use of e. It returns false if e is redundant and need not be remembered.
	Mark(e Edge) bool
	// Complete reports whether the cycle has ended.
	Complete() bool
}

// sync restarts at cycle 0 after a Rewired, and rebuilds the cover when the reachable members change.
func (c *EdgeCloser) sync(m *engine.Machine) {
	reachable := c.reach.Reachable(m)
	if c.version != m.MembershipVersion() {
		c.cycle, c.used = 0, nil
	} else if slices.Equal(c.reachable, reachable) {
		return
	}
	view, used := m.Membership(), c.used
	c.version, c.epoch, c.reachable, c.used = m.MembershipVersion(), view.Epoch, reachable, nil
	c.maxEdges, c.maxRounds = len(view.Graph.Edges()), 0
	for vertex, in := range reachable {
		if in && view.Members[vertex] != m.Self() {
			c.maxRounds++
		}
	}
	c.cover().Init(view, reachable)
	for _, e := range used {
		c.mark(e)
	}
	if c.cover().Complete() { // the remaining edges led to unreachable members
		c.beginCycle(m, c.cycle+1)
	}
}

// TryClose implements Closer.
func (c *EdgeCloser) TryClose(m *engine.Machine) bool {
	c.reach.AnnounceGone(m)
	c.sync(m)
	if c.Released != nil && c.cycle < releasedCycle && m.Any(isReleased) {
		c.beginCycle(m, releasedCycle)
	}
	if !c.SyncRound(m).Late {
		for n := range m.Live() {
			edge := edgeBetween(m, m.Self(), n.Name)
			if e := n.Inbox.At(m.Round()); e != nil && e.Estimate != nil && c.cover().Wants(edge) {
				c.announce(m, edge)
				break
			}
		}
	}
	return m.Round() < c.open && !c.awaitsPartner(m)
}

// ForceClose closes the round for all members over this peer's first live edge.
func (c *EdgeCloser) ForceClose(m *engine.Machine) {
	if m.Round() < c.open {
		return
	}
	for n := range m.Live() {
		c.announce(m, edgeBetween(m, m.Self(), n.Name))
		c.partnerRound = 0
		return
	}
}

// SyncRound implements Closer. A connected peer is at most one cycle behind, because every cycle needs it.
func (c *EdgeCloser) SyncRound(m *engine.Machine) Progress {
	for n := range m.Live() {
		c.open = max(c.open, n.Inbox.CurrentRound())
	}
	return Progress{Round: c.open, Late: m.Round() < c.open, Partitioned: c.open > m.Round()+uint64(c.maxRounds)}
}

func (c *EdgeCloser) message(m *engine.Machine, e Edge, round uint64) protocol.Established {
	u, v := m.Membership().Members[e[0]], m.Membership().Members[e[1]]
	return protocol.Established{Epoch: m.Epoch(), Cycle: c.cycle, Round: round, U: min(u, v), V: max(u, v)}
}

func (c *EdgeCloser) announce(m *engine.Machine, e Edge) {
	message := c.message(m, e, m.Round())
	c.record(m, message)
	m.Flood(message, "")
}

// Receive records a flooded message and forwards it if it is new.
func (c *EdgeCloser) Receive(m *engine.Machine, from *engine.Neighbour, message protocol.Message) string {
	c.sync(m)
	if done, ok := message.(protocol.Done); ok && done.Gone {
		return c.reach.Receive(m, from, done)
	}
	switch e, ok := message.(protocol.Established); {
	case !ok:
		return protocol.ReasonNotSpoken
	case e.Round == math.MaxUint64 || e.U >= e.V:
		return protocol.ReasonMalformed
	case e.Epoch != m.Epoch():
		m.Hold(from.Name, e)
		if e.Round < c.open {
			return protocol.ReasonOtherEpoch
		}
		c.open = e.Round + 1
	case !c.record(m, e):
		return protocol.ReasonKnown
	}
	m.Flood(message, from.Name)
	return ""
}

// record adds an established edge and reports whether it was new.
func (c *EdgeCloser) record(m *engine.Machine, e protocol.Established) bool {
	_, knownU := m.Membership().Roster.Vertex(e.U)
	_, knownV := m.Membership().Roster.Vertex(e.V)
	if !knownU || !knownV {
		return false
	}
	isNew, other := e.Round >= c.open, e.Other(m.Self())
	c.open = max(c.open, e.Round+1)
	if e.Cycle > c.cycle {
		c.beginCycle(m, e.Cycle)
	}
	if e.Cycle == c.cycle && c.mark(edgeBetween(m, e.U, e.V)) {
		isNew = true
		if n := m.Neighbour(other); n != nil {
			*missedRounds(n) += missedPerCycle // a mix resets it
		}
	}
	if e.Round == m.Round() && other != "" {
		c.partner, c.partnerRound = other, e.Round+1
	}
	if c.cover().Complete() {
		c.beginCycle(m, c.cycle+1)
	}
	return isNew
}

func (c *EdgeCloser) beginCycle(m *engine.Machine, cycle uint64) {
	before := c.cover()
	c.cycle, c.used = cycle, nil
	if c.cover() != before {
		c.cover().Init(m.Membership(), c.reachable)
	}
	c.cover().Reset()
}

// releasedCycle is the cycle to which a peer moves when it has a neighbour with the Released cover. All others adopt
// that cycle, whatever their release: it is half of what protocol.TooFarAhead allows.
const releasedCycle = 1 << 39

func (c *EdgeCloser) cover() Cover {
	if c.Released != nil && c.cycle >= releasedCycle {
		return c.Released
	}
	return c.Cover
}

// Annotate implements engine.Annotator. The weight tells this peer from one that knows only the Released cover.
func (c *EdgeCloser) Annotate(_ *engine.Machine, e *protocol.Estimate) {
	if c.Released != nil {
		e.Weight = 1
	}
}

func isReleased(n *engine.Neighbour) bool { return n.Replica.Seq > 0 && n.Replica.Weight == 0 }

// mark adds an edge to the cycle and reports whether it was new.
func (c *EdgeCloser) mark(e Edge) bool {
	if slices.Contains(c.used, e) || len(c.used) >= c.maxEdges || !c.cover().Mark(e) {
		return false
	}
	c.used = append(c.used, e)
	return true
}

// awaitsPartner reports whether an edge of this peer closed the round and the other end's estimate is in transit.
func (c *EdgeCloser) awaitsPartner(m *engine.Machine) bool {
	n := m.Neighbour(c.partner)
	if c.partnerRound != m.Round()+1 || n == nil || !n.Live || n.Inbox.Finished(m.Round()+1) {
		return false
	}
	e := n.Inbox.At(m.Round())
	return e == nil || (e.Estimate == nil && e.Intent != engine.No)
}

// LinkUp sends the edges of this cycle, whose floods the neighbour has missed.
func (c *EdgeCloser) LinkUp(m *engine.Machine, n *engine.Neighbour) {
	c.sync(m)
	if c.open > 0 {
		for _, e := range c.used {
			m.Send(n, c.message(m, e, c.open-1))
		}
	}
}

// Save implements engine.Checkpointer.
func (c *EdgeCloser) Save(m *engine.Machine, s *protocol.State) {
	c.reach.Save(m, s)
	s.Tree = &protocol.TreeState{Open: c.open}
	if c.epoch == s.Epoch {
		s.Tree.Cycle = c.cycle
		for _, e := range c.used {
			s.Tree.Used = append(s.Tree.Used, e)
		}
	}
}

// Load implements engine.Checkpointer.
func (c *EdgeCloser) Load(m *engine.Machine, s protocol.State) {
	c.reach.Load(m, s)
	if s.Tree == nil {
		return
	}
	c.open = s.Tree.Open
	if s.Epoch != m.Epoch() {
		return
	}
	c.sync(m)
	c.beginCycle(m, s.Tree.Cycle)
	for _, e := range s.Tree.Used {
		if e[0] >= 0 && e[0] < e[1] && e[1] < len(m.Membership().Members) {
			c.mark(e)
		}
	}
}
