package policy

import (
	"slices"

	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/topology"
)

// Reachability tracks flooded Done messages: which members have finished a round, and which are unreachable.
//
// In every round, each peer floods its neighbours that are not live. Connected peers thus reach the same view without
// a timeout or a vote. A member that returns is no longer announced.
type Reachability struct {
	version    int // of the membership
	members    []protocol.Peer
	done, gone horizon

	reachable, missing []bool // cached result of Reachable, and its input
}

// horizon holds the latest round announced for each member.
type horizon struct {
	after  []uint64 // by vertex: that round plus 1; 0: none
	newest uint64   // maximum of after
}

// raise records a round and reports whether it was new.
func (h *horizon) raise(vertex int, round uint64) bool {
	if h.after[vertex] >= round+1 {
		return false
	}
	h.put(vertex, round+1)
	return true
}

func (h *horizon) put(vertex int, after uint64) {
	h.after[vertex], h.newest = after, max(h.newest, after)
}

// sync maps the announcements to a new member list.
func (r *Reachability) sync(m *engine.Machine) {
	if r.version == m.MembershipVersion() {
		return
	}
	old, view := *r, m.Membership()
	*r = Reachability{version: m.MembershipVersion(), members: view.Members}
	r.done.after, r.gone.after = make([]uint64, len(r.members)), make([]uint64, len(r.members))
	for was, name := range old.members {
		if is, ok := view.Roster.Vertex(name); ok {
			r.done.put(is, old.done.after[was])
			r.gone.put(is, old.gone.after[was])
		}
	}
}

// Finished returns the number of rounds that each member has finished, by vertex, and the maximum.
func (r *Reachability) Finished(m *engine.Machine) (rounds []uint64, most uint64) {
	r.sync(m)
	return r.done.after, r.done.newest
}

// AnnounceDone floods that this peer has finished its round.
func (r *Reachability) AnnounceDone(m *engine.Machine) {
	r.record(m, "", protocol.Done{Epoch: m.Epoch(), Round: m.Round(), Peer: m.Self()})
}

// AnnounceGone floods, once per round, the neighbours that are not live.
func (r *Reachability) AnnounceGone(m *engine.Machine) {
	for _, n := range m.Neighbours() {
		if !n.Live {
			r.record(m, "", protocol.Done{Epoch: m.Epoch(), Round: m.Round(), Peer: n.Name, Gone: true})
		}
	}
}

// Receive records and forwards a new announcement, or returns the reason for ignoring it.
func (r *Reachability) Receive(m *engine.Machine, from *engine.Neighbour, d protocol.Done) string {
	return r.record(m, from.Name, d)
}

func (r *Reachability) record(m *engine.Machine, from protocol.Peer, d protocol.Done) string {
	r.sync(m)
	vertex, ok := m.Membership().Roster.Vertex(d.Peer)
	if !ok {
		return protocol.ReasonNotMember
	}
	h := &r.done
	if d.Gone {
		h = &r.gone
	}
	if !h.raise(vertex, d.Round) {
		return protocol.ReasonKnown
	}
	m.Flood(d, from)
	return ""
}

// Reachable reports by vertex which members this peer can reach, or nil if it is not a member.
func (r *Reachability) Reachable(m *engine.Machine) []bool {
	r.sync(m)
	me, member := m.Membership().Roster.Vertex(m.Self())
	if !member {
		return nil
	}
	if missing := r.findMissing(m, me); r.reachable == nil || !slices.Equal(missing, r.missing) {
		r.reachable, r.missing = Component(m.Membership().Graph, me, missing), missing
	}
	return r.reachable
}

// findMissing reports by vertex which members were announced as gone in the previous round or later, or nil if none
// is missing. For a neighbour, the state of the link overrides announcements.
func (r *Reachability) findMissing(m *engine.Machine, me int) []bool {
	since := max(m.Round(), 1)
	if r.gone.newest < since && m.Degree() == len(m.Neighbours()) {
		return nil
	}
	missing := make([]bool, len(r.members))
	for vertex, after := range r.gone.after {
		missing[vertex] = after >= since && vertex != me
	}
	for _, n := range m.Neighbours() {
		missing[m.Membership().Roster.VertexOf(n.Name)] = !n.Live
	}
	return missing
}

// Component reports by vertex the connected component of start in g without the missing vertices, which may be nil.
func Component(g *topology.Graph, start int, missing []bool) []bool {
	reached := make([]bool, g.N())
	reached[start] = true
	for queue := []int{start}; len(queue) > 0; queue = queue[1:] {
		for _, next := range g.Neighbours(queue[0]) {
			if !reached[next] && (missing == nil || !missing[next]) {
				reached[next] = true
				queue = append(queue, next)
			}
		}
	}
	return reached
}

// Save implements engine.Checkpointer.
func (r *Reachability) Save(m *engine.Machine, s *protocol.State) {
	current := *r
	current.sync(m) // the vertices must be those of s.Epoch
	s.Done, s.Gone = slices.Clone(current.done.after), slices.Clone(current.gone.after)
}

// Load implements engine.Checkpointer.
func (r *Reachability) Load(m *engine.Machine, s protocol.State) {
	r.sync(m)
	if s.Epoch != m.Epoch() || len(s.Done) != len(r.members) || len(s.Gone) != len(r.members) {
		return
	}
	for vertex := range r.members {
		r.done.put(vertex, s.Done[vertex])
		r.gone.put(vertex, s.Gone[vertex])
	}
}
