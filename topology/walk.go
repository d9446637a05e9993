package topology

import "slices"

// Connected reports whether every vertex is reachable from every other.
func (g *Graph) Connected() bool { return len(g.Components()) <= 1 }

// Components returns the connected components, each sorted, in the order of their smallest vertices.
func (g *Graph) Components() [][]int {
	var components [][]int
	hops := unreached(g.N())
	for start := range hops {
		if hops[start] < 0 {
			members := g.walk(start, hops, nil)
			slices.Sort(members)
			components = append(components, members)
		}
	}
	return components
}

// Eccentricity returns the largest number of hops from v to a vertex of its component.
func (g *Graph) Eccentricity(v int) int {
	hops := unreached(g.N())
	g.walk(v, hops, nil)
	return slices.Max(hops)
}

// walk goes breadth first from start over vertices whose hops are -1, sets the hops, and returns the
// vertices in the order in which they were reached. It reuses the memory of buffer.
func (g *Graph) walk(start int, hops, buffer []int) []int {
	hops[start] = 0
	reached := append(buffer[:0], start)
	for i := 0; i < len(reached); i++ {
		u := reached[i]
		for _, v := range g.Neighbours(u) {
			if hops[v] < 0 {
				hops[v] = hops[u] + 1
				reached = append(reached, v)
			}
		}
	}
	return reached
}

func unreached(n int) []int {
	hops := make([]int, n)
	for v := range hops {
		hops[v] = -1
	}
	return hops
}
