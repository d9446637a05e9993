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

// becomeFollowing handles a block that the neighbours have not waited for.
func (s *sharing) becomeFollowing(m *engine.Machine, done protocol.Trained) {
	r := &s.round
	r.role = following
	r.CatchUp(groupOf(m))
	staleness := r.Step - r.origin.Position
	r.update = m.Block().Update(done, float32(min(maxGain/staleness, 1)))
	// Late in a step, its contribution would not arrive in time, and with steady speeds it never would.
	if r.Spare && !r.Awaits(groupOf(m)) {
		r.Skip(groupOf(m))
	}
}

// endFollowing chooses the step whose average a following peer takes. It keeps its own block if there is none.
func (s *sharing) endFollowing(m *engine.Machine) {
	r := &s.round
	r.Step = max(groupOf(m).Front(), m.Position())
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
	r.Skip(groupOf(m))
	r.Deadline = m.Now().Add(r.Expected + r.Margin)
	m.MoveTo(engine.Point{Params: r.origin.AddScaled(1, r.update).Params, Position: r.Step})
	return false
}
