package topology

// Reroute returns g without the blocked edges and with detours for them, or g itself if it has no blocked edge.
//
// The ends of a removed edge get a common neighbour: one that needs the fewest new edges, then the one with the lowest
// degree. If the graph is still divided, any edges that are not blocked join its parts. The result depends only on
// the arguments. blocked is called with u < v.
func Reroute(g *Graph, blocked func(u, v int) bool) *Graph {
	allowed := func(u, v int) bool { return u != v && !blocked(min(u, v), max(u, v)) }
	next := New(g.N())
	next.names = g.names
	var removed []Edge
	for _, e := range g.Edges() {
		if allowed(e.U, e.V) {
			next.Add(e.U, e.V, e.Weight) //nolint:errcheck // it is an edge of g
		} else {
			removed = append(removed, e)
		}
	}
	if len(removed) == 0 {
		return g
	}
	for _, e := range removed {
		if via := next.detour(e, allowed); via >= 0 {
			next.join(e.U, via)
			next.join(via, e.V)
		}
	}
	next.connect(allowed)
	return next
}

// detour returns the best common neighbour for the ends of e, or -1.
func (g *Graph) detour(e Edge, allowed func(u, v int) bool) int {
	best, bestCost := -1, 0
	for via := range g.N() {
		if !allowed(e.U, via) || !allowed(e.V, via) {
			continue
		}
		cost := g.Degree(via)
		for _, end := range []int{e.U, e.V} {
			if !g.Has(end, via) {
				cost += g.N()
			}
		}
		if best < 0 || cost < bestCost {
			best, bestCost = via, cost
		}
	}
	return best
}

// connect adds allowed edges between components until none is possible.
func (g *Graph) connect(allowed func(u, v int) bool) {
	component := make([]int, g.N())
	for v := range component {
		component[v] = v
	}
	merge := func(u, v int) {
		from, to := component[u], component[v]
		for i := 0; from != to && i < len(component); i++ {
			if component[i] == from {
				component[i] = to
			}
		}
	}
	for _, e := range g.Edges() {
		merge(e.V, e.U)
	}
	for u := range g.N() {
		for v := u + 1; v < g.N(); v++ {
			if component[u] != component[v] && allowed(u, v) {
				g.join(u, v)
				merge(v, u)
			}
		}
	}
}
