package policy

import "github.com/starling-ml/starling/topology"

// DeepTree is topology.SpanningTree with few edges at each vertex: a depth-first search joins those that are not
// leaves. It is the path 0, 1, 2, ... if g has that path.
func DeepTree(g *topology.Graph, leaf func(int) bool) []topology.Edge {
	kept, seen := topology.New(g.N()), make([]bool, g.N())
	var visit func(u int)
	visit = func(u int) {
		seen[u] = true
		for _, v := range g.Neighbours(u) {
			if !leaf(v) && !seen[v] {
				mustAdd(kept, u, v)
				visit(v)
			}
		}
	}
	for u := range g.N() {
		switch {
		case leaf(u):
			for _, v := range g.Neighbours(u) {
				mustAdd(kept, u, v)
			}
		case !seen[u]:
			visit(u)
		}
	}
	return topology.SpanningTree(kept, leaf)
}

func mustAdd(g *topology.Graph, u, v int) {
	if err := g.Add(u, v, 1); err != nil {
		panic(err) // the edge came from a graph of this size
	}
}
