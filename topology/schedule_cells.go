package topology

import "fmt"

// cells is a hierarchy. The peers of one cell average in every round. In every Every-th round, the last peer of each
// cell also mixes with the first of the next, in a ring. Its links form the graph "clusters".
type cells struct {
	n, count, every int
}

func newCells(s ScheduleSpec, g *Graph, _ []bool) (plan, error) {
	c := cells{n: g.N(), every: s.Every}
	if c.every == 0 {
		c.every = 4
	}
	switch {
	case s.Size == 1 && c.n > 1:
		return nil, fmt.Errorf("schedule %s of size 1: a cell has two peers at least", s.Kind)
	case s.Size == 0:
		c.count = Spec{N: c.n}.clusters()
		c.count = max(1, min(c.count, c.n/2))
	default:
		c.count = max(1, c.n/s.Size)
	}
	return c, nil
}

func (c cells) first(cell int) int { return cell * c.n / c.count }

// appendPartners uses the mean of two matrices in a round that crosses cells: one averages inside the cells, and the
// other swaps the estimates at the two ends of every link between cells.
func (c cells) appendPartners(to []Partner, v int, round uint64) []Partner {
	cell := v * c.count / c.n
	if v >= c.first(cell+1) {
		cell++
	}
	from, end := c.first(cell), c.first(cell+1)
	weight := 1 / float64(end-from)
	if c.count > 1 && round%uint64(c.every) == uint64(c.every-1) {
		weight /= 2
		switch v {
		case from:
			to = append(to, Partner{(v + c.n - 1) % c.n, 0.5})
		case end - 1:
			to = append(to, Partner{(v + 1) % c.n, 0.5})
		}
	}
	for u := from; u < end; u++ {
		if u != v {
			to = append(to, Partner{u, weight})
		}
	}
	return to
}

func (c cells) links(*Graph) (*Graph, error) {
	return Generate(Spec{Graph: "clusters", N: c.n, Clusters: c.count})
}
