package consensus

import (
	"fmt"
	"math"
	"slices"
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

// noteUpdate records the length of a block's update, against which distances to neighbours are judged.
func (m *Machine) noteUpdate(done Trained) {
	m.updateLength = max(updateDecay*m.updateLength, math.Sqrt(squaredDistance(m.block.snapshot, done.Params)))
}

// screen returns the neighbours in this mix whose distance training cannot explain; none under a robust rule. An
// estimate opposite to this peer's is reported at once: a few mixes with it shrink all estimates to zero, where
// nothing stands out.
func (m *Machine) screen() (suspects []Peer) {
	if m.shield != nil || m.updateLength == 0 || len(m.mixed.inputs) == 0 {
		return nil
	}
	far, farthest, own := farUpdates*m.updateLength, slices.Max(m.mixed.distances), 0.0
	if farthest > far {
		own = length(m.origin())
		far = max(far, farNorm*own, farthest/2) // an attacker also displaces its honest neighbours, but less
	}
	for i, source := range m.mixed.used {
		n, distance := m.view.find(source.Peer), m.mixed.distances[i]
		switch {
		case n == nil || !source.Fresh:
		case distance <= far:
			n.outliers = 0
		default:
			n.outliers++
			if n.outliers >= outlierLimit || distance > opposed*max(own, length(m.mixed.inputs[i])) {
				suspects = append(suspects, n.name)
			}
		}
	}
	return suspects
}

// length returns the Euclidean length of x. That of a long vector is estimated from a sample.
func length(x []float32) float64 {
	stride, sum := 1+len(x)/sampled, 0.0
	for i := 0; i < len(x); i += stride {
		sum += float64(float64(x[i]) * float64(x[i]))
	}
	return math.Sqrt(sum * float64(stride))
}

// RobustAdvice tells a user what to do about so many peers in Mixed.Suspects.
func RobustAdvice(suspects int) string {
	return fmt.Sprintf("check their data and learning rate, or set train.robust: nna and train.attackers: %d "+
		"(every peer then needs %d neighbours)", suspects, Options{Robust: NNA, Attackers: suspects}.Least())
}
