package lifecycle

import (
	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// handleEndLoop begins the ending of a peer whose script has left its loop, in a run in which one peer decides when
// training ends. Before the total, that peer commits its own model, and its record stops the others like any final one.
func (m *Machine) handleEndLoop(ev protocol.EndLoop) {
	mayAgree := m.ending == nil && m.job != nil && m.config.Options.Robust == ""
	if !mayAgree || !m.job.Status().Follows || m.job.Total() == 0 || m.conclude() {
		m.handleFinish()
		return
	}
	e := &ending{cause: awaitsDecision}
	if ev.Decides {
		e.cause = decided
		e.stoppedAt = max(uint64(m.job.Position()), 1)
		if len(ev.Params) > 0 && len(ev.Params) == len(m.recipe.Params()) && vec.Finite(ev.Params) {
			e.chosen = ev.Params
		}
	}
	m.beginEnding(e)
}

// hasStoppedEarly reports whether a neighbour serves the model with which the deciding peer has ended the run.
func (m *Machine) hasStoppedEarly(peer consensus.Peer) bool {
	f := m.job.partners[peer].offer(m.job.Total())
	return f != nil && f.StoppedAt > 0 && m.config.Options.Robust == ""
}

// Confirmed returns the peers that have confirmed the model of Final, including this one.
func (m *Machine) Confirmed() []consensus.Peer {
	if m.job == nil {
		return nil
	}
	return m.job.confirmed
}
