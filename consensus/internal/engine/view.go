package engine

import (
	"iter"
	"slices"
	"strings"

	"github.com/starling-ml/starling/consensus/protocol"
)

// view is this peer's knowledge of the membership.
type view struct {
	protocol.Rewired                        // Roster is never nil
	version          int                    // increases with every Rewired
	neighbours       []*Neighbour           // sorted by name, which fixes the order of every sum
	linked           map[protocol.Peer]bool // peers whose link is up, neighbours or not
	held             heldMessages
	schedule         schedule
}

// rewire replaces the member list. Peers that remain neighbours keep their state.
func (v *view) rewire(self protocol.Peer, r protocol.Rewired) {
	if r.Roster == nil {
		r.Roster = protocol.NewRoster(r.Members, r.Slow)
	}

	var next []*Neighbour
	if me, member := r.Roster.Vertex(self); member {
		for _, i := range r.Graph.Neighbours(me) {
			name := r.Members[i]
			n := v.find(name)
			if n == nil {
				n = &Neighbour{Name: name, Degree: r.Graph.Degree(i), Live: v.linked[name], retry: protocol.Never}
			}
			next = append(next, n)
		}
	}
	slices.SortFunc(next, func(a, b *Neighbour) int { return byName(a, b.Name) })
	old := v.neighbours
	v.Rewired, v.neighbours = r, next
	v.version++
	for _, n := range old {
		if v.find(n.Name) != n {
			n.disconnect() // a policy may still hold n
		}
	}
}

func byName(n *Neighbour, name protocol.Peer) int {
	return strings.Compare(string(n.Name), string(name))
}

func (v *view) find(name protocol.Peer) *Neighbour {
	if at, found := slices.BinarySearchFunc(v.neighbours, name, byName); found {
		return v.neighbours[at]
	}
	return nil
}

// link records that the link to a peer is up and returns the neighbour that became live, or nil.
func (v *view) link(name protocol.Peer) *Neighbour {
	if v.linked == nil {
		v.linked = map[protocol.Peer]bool{}
	}
	v.linked[name] = true
	n := v.find(name)
	if n == nil || n.Live {
		return nil
	}
	n.Live, n.oldReplica = true, n.Replica.Params != nil
	return n
}

// Membership returns the current member list, graph and roster.
func (m *Machine) Membership() protocol.Rewired { return m.view.Rewired }

// MembershipVersion returns a positive number that increases with every Rewired.
func (m *Machine) MembershipVersion() int { return m.view.version }

// Epoch returns the fingerprint of the member list.
func (m *Machine) Epoch() uint64 { return m.view.Epoch }

// Neighbours returns all neighbours, sorted by name.
func (m *Machine) Neighbours() []*Neighbour { return m.view.neighbours }

// Neighbour returns the named neighbour, or nil.
func (m *Machine) Neighbour(name protocol.Peer) *Neighbour { return m.view.find(name) }

// Live iterates over the live neighbours, sorted by name.
func (m *Machine) Live() iter.Seq[*Neighbour] {
	return func(yield func(*Neighbour) bool) {
		for _, n := range m.view.neighbours {
			if n.Live && !yield(n) {
				return
			}
		}
	}
}

// Count returns the number of live neighbours that satisfy f.
func (m *Machine) Count(f func(*Neighbour) bool) (count int) {
	for _, n := range m.view.neighbours {
		if n.Live && f(n) {
			count++
		}
	}
	return count
}

// Any reports whether a live neighbour satisfies f.
func (m *Machine) Any(f func(*Neighbour) bool) bool {
	return slices.ContainsFunc(m.view.neighbours, func(n *Neighbour) bool { return n.Live && f(n) })
}

// Degree returns the number of live neighbours.
func (m *Machine) Degree() int { return m.Count(func(*Neighbour) bool { return true }) }

// replicas returns the models of the live neighbours that have a replica.
func (m *Machine) replicas() (all []Point) {
	for n := range m.Live() {
		if n.Replica.Params != nil {
			all = append(all, PointOf(&n.Replica))
		}
	}
	return all
}
