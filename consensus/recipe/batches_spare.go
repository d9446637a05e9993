package recipe

import (
	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/protocol"
)

// role is what a peer does in a shared round. One that is late, or too slow for a portion, passes through all three:
//
//	regular --> following --> contributing --> regular
type role int

const (
	regular      role = iota // it trains, publishes and averages
	following                // it keeps its update, and takes the neighbours' next average
	contributing             // it publishes that average plus the update for the step after, and does not train
)

// regularStep is stepOf without spare portions, which may be for a step that the other peers have not begun.
func regularStep(n *engine.Neighbour) float64 {
	if n.Replica.Batch.Spare {
		return 0
	}
	return stepOf(n)
}

// front returns the latest step of which a neighbour has published a regular portion.
func front(m *engine.Machine) (step float64) {
	for n := range m.Live() {
		step = max(step, regularStep(n))
	}
	return step
}

// becomeFollowing handles a block that the neighbours have not waited for.
func (s *sharing) becomeFollowing(m *engine.Machine, done protocol.Trained) {
	r := &s.round
	r.role = following
	r.step = max(r.step, front(m))
	staleness := r.step - r.origin.Position
	r.update = m.Block().Update(done, float32(min(maxGain/staleness, 1)))
	for n := range m.Live() {
		partnerOf(n).awaited = regularStep(n) >= max(r.step-1, 1)
	}
	// Late in a step, its contribution would not arrive in time, and with steady speeds it never would.
	if r.spare && !m.Any(s.awaits) {
		r.step++
	}
}

// endFollowing chooses the step whose average a following peer takes. It keeps its own block if there is none.
func (s *sharing) endFollowing(m *engine.Machine) {
	r := &s.round
	r.step = max(front(m), m.Position())
	if !m.Any(s.inStep) {
		r.role = regular
	}
}

// PlanRound implements engine.RoundPlanner. A late update counts as one part, however many it had.
func (s *sharing) PlanRound(m *engine.Machine) (train bool) {
	r := &s.round
	if r.role != following {
		return true
	}
	r.role = contributing
	r.Count = 1
	r.origin = m.Point()
	r.step++
	r.deadline = m.Now().Add(r.expected + s.margin())
	m.MoveTo(engine.Point{Params: r.origin.AddScaled(1, r.update).Params, Position: r.step})
	return false
}
