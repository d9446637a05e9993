package topology

import (
	"cmp"
	"fmt"
	"math"
	"slices"
)

// fromEdges returns the graph with n vertices and the given edges, which may be repeated and in either direction. It
// sorts edges in place first: insertion in increasing order only appends, whereas the order of a hostile file could
// take quadratic time.
func fromEdges(n int, edges []Edge, called names) (*Graph, error) {
	if n < 1 || n > MaxPeers {
		return nil, fmt.Errorf("graph of %d peers: give 1 to %d peers", n, MaxPeers)
	}
	for i, e := range edges {
		edges[i].U, edges[i].V = min(e.U, e.V), max(e.U, e.V)
	}
	slices.SortStableFunc(edges, func(a, b Edge) int {
		return cmp.Or(cmp.Compare(a.U, b.U), cmp.Compare(a.V, b.V))
	})
	g := New(n)
	g.names = called
	for i, e := range edges {
		if err := checkWeight(e.Weight); err != nil {
			return nil, fmt.Errorf("edge %s: %w", called.edge(e.U, e.V), err)
		}
		if i > 0 && edges[i-1].U == e.U && edges[i-1].V == e.V && edges[i-1].Weight != e.Weight {
			return nil, fmt.Errorf("edge %s has weights %v and %v: give one, or ignore them (--ignore-weights)",
				called.edge(e.U, e.V), edges[i-1].Weight, e.Weight)
		}
		if err := g.Add(e.U, e.V, e.Weight); err != nil {
			return nil, err
		}
	}
	return g, nil
}

// checkWeight requires a positive, finite number.
func checkWeight(w float64) error {
	if !(w > 0) || math.IsInf(w, 1) {
		return fmt.Errorf("weight %v is not a positive number", w)
	}
	return nil
}
