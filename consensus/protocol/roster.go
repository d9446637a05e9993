package protocol

// Roster maps members to the vertices of their graph. It is immutable, so the machines of a simulation can share one.
type Roster struct {
	vertex     map[Peer]int // read, never ranged over
	slow       []bool       // by vertex
	duplicates []Peer
}

// NewRoster indexes a member list; slow lists the members that are known to be slow.
func NewRoster(members, slow []Peer) *Roster {
	r := &Roster{vertex: make(map[Peer]int, len(members)), slow: make([]bool, len(members))}
	for i, name := range members {
		if _, known := r.vertex[name]; known {
			r.duplicates = append(r.duplicates, name)
		}
		r.vertex[name] = i
	}
	for _, name := range slow {
		if i, ok := r.vertex[name]; ok {
			r.slow[i] = true
		}
	}
	return r
}

// Vertex returns the vertex of a peer and whether the peer is a member.
func (r *Roster) Vertex(name Peer) (int, bool) {
	v, ok := r.vertex[name]
	return v, ok
}

// Slow reports by vertex which members are known to be slow.
func (r *Roster) Slow() []bool { return r.slow }

// Duplicates returns the members that are listed more than once.
func (r *Roster) Duplicates() []Peer { return r.duplicates }

// VertexOf returns the vertex of a member.
func (r *Roster) VertexOf(name Peer) int { return r.vertex[name] }
