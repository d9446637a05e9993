package engine

import (
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
)

// Coder is a rule under which all peers hold one model, and send results of their blocks instead of estimates. The
// engine then differs as follows:
//
//   - A round may have several blocks: Wait.Poll calls BeginBlock for each further one. Steps counts those of the
//     model, which are LocalSteps per round.
//   - An estimate with a Frame is a result. It goes to Rule.Receive and is no replica.
//   - Mix.Gather sets the next model itself.
//   - A peer never averages. It takes a neighbour's model as it is.
type Coder interface {
	// Assign returns the data of the block that begins.
	Assign(m *Machine) protocol.Share
	// Resend brings a neighbour up to date whose link is new, or to which a send has failed.
	Resend(m *Machine, n *Neighbour)
}

// CloseRound cancels the block in flight, mixes and begins the next round.
func (m *Machine) CloseRound() {
	m.CancelBlock(protocol.ReasonAborted)
	m.round.waitStart = m.now
	m.closeRound()
}

// AdoptModel continues with the parameters, the round and the steps of a neighbour's estimate.
func (m *Machine) AdoptModel(e protocol.Estimate) {
	if m.phase == training {
		m.CancelBlock(protocol.ReasonAborted)
	}
	m.adopt(e.Params)
	m.round.number, m.model.steps = e.Round, e.Steps
	if m.started() {
		m.BeginBlock()
	}
}

// Resolved reports whether the estimate with this sequence number has been sent to n or has failed.
func (n *Neighbour) Resolved(seq uint64) bool { return seq <= n.resolved }

// joinLatest ends a join with the most advanced of the neighbours' models.
func (m *Machine) joinLatest(models []Point) {
	var latest protocol.Estimate
	for n := range m.Live() {
		e := n.Replica
		same := func(x Point) bool { return e.Params != nil && &x.Params[0] == &e.Params[0] }
		if slices.ContainsFunc(models, same) && (latest.Params == nil || e.Round > latest.Round) {
			latest = e
		}
	}
	m.restartFrom(PointOf(&latest))
	m.round.number, m.model.steps = latest.Round, latest.Steps
}
