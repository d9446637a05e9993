package engine

import (
	"fmt"
	"math"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// guard holds the references against which blocks and received estimates are checked.
type guard struct {
	peak         float32 // largest magnitude in the estimate; at least 1, since an untrained model may be near zero
	updateLength float64 // of the longest recent update
	failures     int     // recent blocks that diverged
	healthy      int     // blocks since the last failure
}

const (
	// maxGrowth bounds a parameter relative to guard.peak. Honest peers stay within a factor of 2, or 25 where slow
	// peers enlarge their steps. Diverging training exceeds the bound within a block or two.
	maxGrowth = 100
	// maxFailures is the number of diverged blocks at which a peer stops.
	maxFailures = 3
	// FailureWindow is the number of healthy blocks after which failures are forgotten.
	FailureWindow = 100
)

// adopt makes x the estimate and the reference for magnitudes.
func (m *Machine) adopt(x []float32) { m.model.params, m.guard.peak = x, max(1, vec.Peak(x)) }

// paramLimit returns the largest acceptable magnitude. A joining peer has no reference yet; see withoutExploded.
func (m *Machine) paramLimit() float32 {
	if m.Joining() {
		return math.MaxFloat32
	}
	return min(math.MaxFloat32, maxGrowth*m.guard.peak)
}

// outOfBounds returns a vector of e that exceeds paramLimit, or nil. A sample suffices: divergence affects all layers,
// package wire rejects values that are not finite, and an honest sender has checked every parameter.
func (m *Machine) outOfBounds(e protocol.Estimate) []float32 {
	for _, x := range [][]float32{e.Params, e.Extra} {
		if !sampleWithin(x, m.paramLimit()) {
			return x
		}
	}
	return nil
}

// expel asks the driver, once per link, to disconnect a neighbour that sent the vector bad.
func (m *Machine) expel(n *Neighbour, seq uint64, bad []float32) {
	if n.expelled {
		return
	}
	n.expelled = true
	reason, peak := protocol.NotFinite, vec.Peak(bad)
	if peak <= math.MaxFloat32 {
		reason = protocol.Exploded
	}
	m.Emit(protocol.Expel{Peer: n.Name, Seq: seq, Reason: reason, Value: peak, Usual: m.guard.peak})
}

// withoutExploded returns the inputs whose magnitude is within maxGrowth of the median.
func withoutExploded(inputs [][]float32) (kept [][]float32) {
	peaks := make([]float32, len(inputs))
	for i, input := range inputs {
		peaks[i] = vec.Peak(input)
	}
	median := max(1, slices.Sorted(slices.Values(peaks))[(len(peaks)-1)/2])
	for i, input := range inputs {
		if peaks[i] <= maxGrowth*median {
			kept = append(kept, input)
		}
	}
	return kept
}

// CheckBlock returns nil if the result of a block is usable, and otherwise a Diverged with What and At. before is the
// largest magnitude before the block, at least 1.
func CheckBlock(loss float32, x []float32, before float32) *protocol.Diverged {
	finite := loss-loss == 0
	if finite && vec.Within(x, min(math.MaxFloat32, maxGrowth*before)) {
		return nil
	}
	peak := vec.Peak(x)
	at := slices.IndexFunc(x, func(v float32) bool { return v != v || max(v, -v) == peak })
	switch {
	case !(peak <= math.MaxFloat32):
		return &protocol.Diverged{What: "a parameter is not finite", At: at}
	case !finite:
		return &protocol.Diverged{What: fmt.Sprintf("loss is %v", loss), At: -1}
	}
	return &protocol.Diverged{What: fmt.Sprintf("a parameter grew from %.3g to %.3g", before, peak), At: at}
}

func (m *Machine) recordHealthyBlock(done protocol.Trained) {
	m.adopt(m.Params())
	g := &m.guard
	g.updateLength = max(updateDecay*g.updateLength, math.Sqrt(squaredDistance(m.block.Start, done.Params)))
	g.healthy++
	if g.healthy >= FailureWindow {
		g.failures, g.healthy = 0, 0
	}
}

// rollBack discards a diverged block and trains again, or stops the peer after maxFailures.
func (m *Machine) rollBack(d protocol.Diverged, steps int) {
	m.guard.failures, m.guard.healthy = m.guard.failures+1, 0
	d.Steps, d.Tries = m.Steps()+uint64(steps), maxFailures-m.guard.failures
	m.Emit(protocol.Lost{Round: m.Round(), Steps: steps, Reason: protocol.ReasonDiverged})
	m.Emit(d)
	switch replicas := m.replicas(); {
	case d.Tries == 0:
		m.phase = stopped
		return
	case m.startup.stage == unverified: // the bootstrap peer's estimate may be the cause
		m.restartFrom(m.config.Params)
	case m.policy.Conserves || len(replicas) == 0:
		m.SetParams(m.block.Start)
	default:
		m.SetParams(m.average(replicas))
	}
	m.BeginBlock()
}
