package engine

import (
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
)

const (
	// farUpdates is the distance, in lengths of this peer's own update, from which an estimate may be an outlier.
	farUpdates = 8
	// farNorm is the same as a fraction of the length of this peer's estimate. An outlier exceeds both.
	farNorm = 0.25
	// opposed is the distance, in lengths of the longer of two estimates, from which they point in opposite directions.
	opposed = 1.8
	// outlierLimit is the number of consecutive outliers that make a neighbour a suspect. An honest neighbour that
	// starts far away, after a partition or a restart, approaches with every mix.
	outlierLimit = 30
	// updateDecay is the factor by which the longest recent update is forgotten with every block.
	updateDecay = 0.98
)

// updateSuspects counts outliers and returns the neighbours in this mix whose distance training cannot explain; none
// under a robust rule. An estimate opposite to this peer's is reported at once: a few mixes with it shrink all
// estimates to zero, where none is an outlier.
func (m *Machine) updateSuspects() (suspects []protocol.Peer) {
	if m.policy.Robust != "" || m.guard.updateLength == 0 || len(m.mix.Inputs) == 0 {
		return nil
	}
	far, farthest, own := farUpdates*m.guard.updateLength, slices.Max(m.mix.distances), 0.0
	if farthest > far {
		own = norm(m.mix.base())
		far = max(far, farNorm*own, farthest/2) // an attacker also displaces its honest neighbours, but less
	}
	for i, source := range m.mix.Used {
		n, distance := m.view.find(source.Peer), m.mix.distances[i]
		switch {
		case n == nil || !source.Fresh:
		case distance <= max(far, m.lagDistance(n)):
			n.outliers = 0
		default:
			n.outliers++
			if n.outliers >= outlierLimit || distance > opposed*max(own, norm(m.mix.input(i))) {
				suspects = append(suspects, n.Name)
			}
		}
	}
	return suspects
}

// lagDistance returns how far a lagging link explains the estimate of n to be: both peers train in every block since
// n received an estimate.
func (m *Machine) lagDistance(n *Neighbour) float64 {
	if !n.link.lagging {
		return 0
	}
	return 2 * m.guard.updateLength * float64(m.Age(n)) / float64(max(m.MedianBlock(), 1))
}
