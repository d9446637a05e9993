package node

import (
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
type members struct {
	self   consensus.Peer
	fixed  []consensus.Peer             // topology.members; nil if membership is dynamic
	alive  map[consensus.Peer]bool      // as last reported by the mesh
	silent map[consensus.Peer]time.Time // when each unresponsive member went missing
	left   map[consensus.Peer]bool      // announced their departure
	names  map[consensus.Peer]string
	list   []consensus.Peer // current members, by vertex
}

func newMembers(self consensus.Peer, fixed []string) members {
	m := members{
		self: self, alive: map[consensus.Peer]bool{}, silent: map[consensus.Peer]time.Time{},
		left: map[consensus.Peer]bool{}, names: map[consensus.Peer]string{},
		list: []consensus.Peer{self},
	}
	for _, id := range fixed {
		m.fixed = append(m.fixed, consensus.Peer(id))
	}
	if m.fixed != nil {
		m.list = m.fixed
	}
	return m
}

// Update applies a report of the mesh and reports whether the list changed.
func (m *members) Update(heard gossip.MembersChanged, now time.Time, forget time.Duration) bool {
	before := m.alive
	m.alive, m.left = map[consensus.Peer]bool{}, map[consensus.Peer]bool{}
	for _, peer := range heard.Left {
		m.left[peer] = true
	}
	for _, member := range heard.Members {
		m.alive[member.Peer] = true
		m.names[member.Peer] = member.Name
		delete(m.silent, member.Peer)
		delete(m.left, member.Peer)
	}
	for peer := range before {
		if !m.alive[peer] {
			m.silent[peer] = now
		}
	}
	changed := m.Refresh(now, forget)
	maps.DeleteFunc(m.names, func(peer consensus.Peer, _ string) bool {
		return !m.left[peer] && !slices.Contains(m.list, peer)
	})
	return changed
}

// Leave removes a member that announced its departure and reports whether the list changed.
func (m *members) Leave(peer consensus.Peer, now time.Time, forget time.Duration) bool {
	m.left[peer] = true
	return m.Refresh(now, forget)
}

// Changes returns the joins, departures and evictions since an earlier list.
func (m *members) Changes(before []consensus.Peer) []observe.Member {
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
func (m *members) Refresh(now time.Time, forget time.Duration) bool {
	if m.fixed != nil {
		return false
	}
	list := []consensus.Peer{m.self}
	for peer := range m.alive {
		if peer != m.self && !m.left[peer] {
			list = append(list, peer)
		}
	}
	for peer, since := range m.silent {
		if m.left[peer] || now.Sub(since) >= forget {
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
func (m *members) Name(peer consensus.Peer) string {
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

// Epoch returns a hash of the list, by which peers detect that their views differ.
func (m *members) Epoch() uint64 {
	h := fnv.New64a()
	for _, peer := range m.list {
		h.Write([]byte(peer))
		h.Write([]byte{0})
	}
	return h.Sum64()
}

// Neighbours returns the members adjacent to this peer in g, a graph over the list.
func (m *members) Neighbours(g *topology.Graph) []consensus.Peer {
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
