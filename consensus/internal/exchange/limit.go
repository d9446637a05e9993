package exchange

import (
	"cmp"
	"math"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
)

const (
	// usualLimit clips a difference at this multiple of the fragment's largest recent one.
	usualLimit = 8
	// usualGrowth and usualDecay bound the change of that reference in one exchange.
	usualGrowth, usualDecay = 2, 0.95
	// robustLimit clips a difference at this multiple of the distance to an honest neighbour.
	robustLimit = 1.15
	// outlierNorm is the distance, in lengths of the fragment, that training does not explain.
	outlierNorm = 1.2
	// outlierLimit is the excess of such exchanges over others that makes a neighbour a suspect.
	outlierLimit = 8
)

// moveTask returns a task that moves a fragment towards n, with a bound on how far.
func (m *Machine) moveTask(op protocol.Op, n *neighbour, index int, data []byte, share float32) protocol.Task {
	t := protocol.Task{Op: op, Index: index, Data: data, Share: share, Limit: math.MaxFloat32, Trained: m.trained}
	if f := m.fragments[index]; m.config.Attackers > 0 {
		t.Limit, t.Robust = robustLimit*m.honestDistance(n, index), true
	} else if f.usual > 0 && f.lag.exchanges == 0 {
		t.Limit = usualLimit * f.usual
	}
	return t
}

// honestDistance returns the median of the last distances to the neighbours other than n, at most the b-th largest,
// or 0 if too few are known. If n is one of b attackers, an honest neighbour is at least that far away.
func (m *Machine) honestDistance(n *neighbour, index int) float64 {
	var all []float64
	for _, other := range m.neighbours {
		if other != n && other.distances[index] > 0 {
			all = append(all, other.distances[index])
		}
	}
	if len(all) < m.config.Attackers {
		return 0
	}
	slices.Sort(all)
	return all[min(len(all)/2, len(all)-m.config.Attackers)]
}

// mayRepeat reports whether n may exchange a fragment again. Under a robust rule, b other neighbours must have done
// so in between, or attackers would gain weight by being the quickest.
func (m *Machine) mayRepeat(n *neighbour, index int) bool {
	if m.config.Attackers == 0 {
		return true
	}
	since := 0
	for _, other := range m.neighbours {
		if other != n && other.met[index] >= n.met[index] {
			since++
		}
	}
	return since >= m.config.Attackers
}

func (m *Machine) recordDistance(n *neighbour, index int, out protocol.Outcome) {
	if out.Distance == 0 {
		return
	}
	f := &m.fragments[index]
	f.distance = out.Distance
	f.usual = max(usualDecay*f.usual, min(out.Distance, cmp.Or(usualGrowth*f.usual, out.Distance)))
	switch {
	case m.config.Attackers > 0:
		n.distances[index] = out.Distance
	case out.Distance <= outlierNorm*out.Norm || f.lag.exchanges > 0:
		n.outliers = max(n.outliers-1, 0)
	case n.outliers < max(outlierLimit, m.layout.Count):
		n.outliers++
	case !slices.Contains(m.turn.suspects, n.name):
		m.turn.suspects = append(m.turn.suspects, n.name)
	}
}
