package engine

import (
	"math"
	"slices"

	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// guard holds the references against which blocks and received estimates are checked.
type guard struct {
	peak         float32 // largest magnitude in the estimate; at least 1, since an untrained model may be near zero
	updateLength float64 // of the longest recent update
	failures     health.Failures
	fallback     health.Fallback
}

// adopt makes x the estimate and the reference for magnitudes.
func (m *Machine) adopt(x []float32) { m.model.params, m.guard.peak = x, max(1, vec.Peak(x)) }

// paramLimit returns the largest acceptable magnitude. A joining peer has no reference yet; see withoutExploded.
func (m *Machine) paramLimit() float32 {
	if m.Joining() {
		return math.MaxFloat32
	}
	return health.Limit(m.guard.peak)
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

// withoutExploded returns the inputs whose magnitude is within health.MaxGrowth of the median.
func withoutExploded(inputs []Point) (kept []Point) {
	peaks := make([]float32, len(inputs))
	for i, input := range inputs {
		peaks[i] = vec.Peak(input.Params)
	}
	median := max(1, slices.Sorted(slices.Values(peaks))[(len(peaks)-1)/2])
	for i, input := range inputs {
		if peaks[i] <= health.MaxGrowth*median {
			kept = append(kept, input)
		}
	}
	return kept
}

func (m *Machine) recordHealthyBlock(done protocol.Trained) {
	m.adopt(m.Params())
	g := &m.guard
	g.updateLength = max(updateDecay*g.updateLength, math.Sqrt(squaredDistance(m.block.Start, done.Params)))
	g.failures.Healthy()
	m.startup.trained = m.startup.trained || done.Steps > 0
}

// suspectsDonor reports whether a peer whose block has diverged gives up the estimate that it has fetched. In a run
// with a clock that needs a robust rule, because the initial parameters would undo the training of its neighbours.
func (m *Machine) suspectsDonor() bool {
	untested := m.startup.stage == unverified && !m.startup.trained
	return untested && (m.block.position == 0 || m.policy.Robust != "")
}

// rollBack discards a diverged block and trains again, or stops the peer if no tries remain.
func (m *Machine) rollBack(d protocol.Diverged, done protocol.Trained) {
	earlier, position := m.guard.fallback.Take(m.Position())
	if done.Stability == protocol.AsWritten { // a script must not fail because of the gain
		m.guard.failures.Add()
	}
	d.Steps, d.Tries = m.Steps()+uint64(done.Steps), m.guard.failures.Tries()
	m.Emit(protocol.Lost{Round: m.Round(), Steps: done.Steps, Reason: protocol.ReasonDiverged})
	m.Emit(d)
	switch replicas := m.replicas(); {
	case d.Tries == 0:
		m.phase = stopped
		return
	case earlier != nil:
		m.MoveTo(Point{earlier, position})
		for n := range m.Live() {
			n.damaged = n.Replica.Seq
		}
	case m.suspectsDonor():
		m.restartFrom(Point{Params: m.config.Params})
		if m.coder != nil { // no neighbour must prefer the initial model to its own
			m.round.number, m.model.steps = 0, 0
		}
	case m.policy.Conserves || m.coder != nil || len(replicas) == 0:
		m.MoveTo(m.block.Origin())
	case m.shares: // the replicas are from before the shared steps
		m.MoveTo(m.block.Origin())
	default:
		m.MoveTo(m.unlessLagging(m.meanOf(replicas), done.Advance))
	}
	m.BeginBlock()
}

// unlessLagging returns x, or the origin of the block if x lacks much of its training. The replicas of neighbours that
// have paused, or have not published since the shared steps, can be as old as the run.
func (m *Machine) unlessLagging(x Point, advance float64) Point {
	if health.Lags(x.Position, m.block.position, advance, 0) {
		return m.block.Origin()
	}
	return x
}
