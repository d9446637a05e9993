// Package members maintains the member list of a run from the reports of the mesh. The graph is computed from the list
// and from the pairs that cannot connect, so peers with equal reports have equal graphs.
package members

import (
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/topology"
)

// View is one peer's view of the membership. It is not safe for concurrent use.
type View struct {
	forget time.Duration // how long a silent member stays in the list
	self   consensus.Peer
	fixed  bool                         // the list is topology.members
	alive  map[consensus.Peer]bool      // as last reported by the mesh
	silent map[consensus.Peer]time.Time // when each unresponsive member went missing
	left   map[consensus.Peer]bool      // announced their departure
	names  map[consensus.Peer]string
	list   []consensus.Peer // current members, by vertex

	unlinked map[pair]bool // members that cannot connect, according to either
	detours  uint64        // hash of the graph if Reroute changed it, or 0
}

// pair is two members in ascending order.
type pair [2]consensus.Peer

func pairOf(a, b consensus.Peer) pair { return pair{min(a, b), max(a, b)} }

// New returns the view of self. If fixed is not empty, it is the member list and never changes.
func New(self consensus.Peer, fixed []string, forget time.Duration) *View {
	m := &View{
		self: self, alive: map[consensus.Peer]bool{}, silent: map[consensus.Peer]time.Time{},
		left: map[consensus.Peer]bool{}, names: map[consensus.Peer]string{},
		fixed: len(fixed) > 0, forget: forget,
	}
	for _, id := range fixed {
		m.list = append(m.list, consensus.Peer(id))
	}
	if !m.fixed {
		m.list = []consensus.Peer{self}
	}
	return m
}

// Update applies a report of the mesh and reports whether the list or the unlinked pairs changed.
func (m *View) Update(report gossip.MembersChanged, now time.Time) bool {
	before, unlinked := m.alive, m.unlinked
	m.unlinked = map[pair]bool{}
	m.alive, m.left = map[consensus.Peer]bool{}, map[consensus.Peer]bool{}
	for _, peer := range report.Left {
		m.left[peer] = true
	}
	for _, member := range report.Members {
		m.alive[member.Peer] = true
		m.names[member.Peer] = member.Name
		delete(m.silent, member.Peer)
		delete(m.left, member.Peer)
		for _, other := range member.Unlinked {
			m.unlinked[pairOf(member.Peer, other)] = true
		}
	}
	for peer := range before {
		if !m.alive[peer] {
			m.silent[peer] = now
		}
	}
	changed := m.Refresh(now)
	maps.DeleteFunc(m.names, func(peer consensus.Peer, _ string) bool {
		return !m.left[peer] && !slices.Contains(m.list, peer)
	})
	return changed || !maps.Equal(unlinked, m.unlinked)
}

// Leave removes a member that announced its departure and reports whether the list changed.
func (m *View) Leave(peer consensus.Peer, now time.Time) bool {
	m.left[peer] = true
	return m.Refresh(now)
}

// Changes returns the joins, departures and evictions since an earlier list.
func (m *View) Changes(before []consensus.Peer) []observe.Member {
	var changes []observe.Member
	for _, peer := range m.list {
		if !slices.Contains(before, peer) {
			changes = append(changes, observe.Member{Change: "join", Peer: string(peer)})
		}
	}
	for _, peer := range before {
		switch {
		case slices.Contains(m.list, peer):
		case m.left[peer]:
			changes = append(changes, observe.Member{Change: "leave", Peer: string(peer)})
		default:
			changes = append(changes, observe.Member{Change: "evict", Peer: string(peer), Reason: "silent"})
		}
	}
	return changes
}

// Refresh evicts the members that have been silent for too long and reports whether the list changed.
func (m *View) Refresh(now time.Time) bool {
	if m.fixed {
		return false
	}
	list := []consensus.Peer{m.self}
	for peer := range m.alive {
		if peer != m.self && !m.left[peer] {
			list = append(list, peer)
		}
	}
	for peer, since := range m.silent {
		if m.left[peer] || now.Sub(since) >= m.forget {
			delete(m.silent, peer)
			continue
		}
		list = append(list, peer)
	}
	slices.Sort(list)
	changed := !slices.Equal(list, m.list)
	m.list = list
	return changed
}

// Name returns a member's display name, with a short ID appended if the name is ambiguous.
func (m *View) Name(peer consensus.Peer) string {
	name := m.names[peer]
	if name == "" {
		return string(peer)
	}
	for other, same := range m.names {
		if same == name && other != peer {
			return name + "/" + observe.ShortID(string(peer))
		}
	}
	return name
}

// GivenName returns the name that a member has announced, or "" if it is unknown.
func (m *View) GivenName(peer consensus.Peer) string { return m.names[peer] }

// Reroute routes g, a graph over the list, around the pairs that cannot connect.
func (m *View) Reroute(g *topology.Graph) *topology.Graph {
	m.detours = 0
	if len(m.unlinked) == 0 {
		return g
	}
	rerouted := topology.Reroute(g, func(u, v int) bool { return m.unlinked[pairOf(m.list[u], m.list[v])] })
	if rerouted != g {
		h := fnv.New64a()
		h.Write(fmt.Append(nil, rerouted.Edges()))
		m.detours = h.Sum64()
	}
	return rerouted
}

// Epoch returns a hash of the list and of any detours in its graph, by which peers detect that their views differ.
func (m *View) Epoch() uint64 {
	h := fnv.New64a()
	for _, peer := range m.list {
		h.Write([]byte(peer))
		h.Write([]byte{0})
	}
	return h.Sum64() ^ m.detours
}

// Neighbours returns the members adjacent to this peer in g, a graph over the list.
func (m *View) Neighbours(g *topology.Graph) []consensus.Peer {
	at := slices.Index(m.list, m.self)
	if at < 0 {
		return nil
	}
	var peers []consensus.Peer
	for _, v := range g.Neighbours(at) {
		peers = append(peers, m.list[v])
	}
	return peers
}

// List returns the members, indexed by vertex. The caller must not modify it.
func (m *View) List() []consensus.Peer { return m.list }

// Silent returns the number of unresponsive members.
func (m *View) Silent() int { return len(m.silent) }

// Alive reports whether the mesh last reported peer as alive.
func (m *View) Alive(peer consensus.Peer) bool { return m.alive[peer] }

// HasLeft reports whether peer announced its departure.
func (m *View) HasLeft(peer consensus.Peer) bool { return m.left[peer] }

// SetName records a peer's display name.
func (m *View) SetName(peer consensus.Peer, name string) { m.names[peer] = name }
