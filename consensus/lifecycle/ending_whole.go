package lifecycle

import (
	"maps"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

// wholeEnding ends a recipe that sends whole models. The peer hands over what its recipe conserves, such as the mass
// of push-sum. For a final average it then sends its model to its neighbours, and collects theirs.
type wholeEnding struct {
	shared bool // every neighbour shares the model, even if none of its results was used
	sent   bool // the peer has sent its final estimate, because there was a neighbour to average with
}

// finalWait is how long a peer waits for neighbours to finish once they have its final estimate.
const finalWait = 2 * consensus.Second

func (*wholeEnding) beginDrain(m *Machine, e *ending) {
	e.deadline = m.now.Add(health.ContactTimeout)
	m.forward(consensus.Leaving{})
}

// drained waits for the delivery of the recipe's last estimates. Most recipes send none.
func (*wholeEnding) drained(m *Machine, e *ending) bool {
	if len(e.pending) > 0 && m.now < e.began.Add(health.ContactTimeout) {
		return false
	}
	e.report.Unacknowledged = len(e.pending)
	e.model = m.ownModel()
	return true
}

func (w *wholeEnding) beginAverage(m *Machine, e *ending) {
	partners := m.guard.Partners()
	if w.shared {
		partners = len(m.neighbours.progress)
	}
	m.expireFinals()
	if w.sent = partners+len(m.neighbours.finals) > 0; w.sent {
		m.sendFinal(e)
	}
	if !e.together() {
		e.deadline = m.now.Add(health.AbsenceTimeout)
	}
}

func (w *wholeEnding) averaged(m *Machine, e *ending) bool {
	if !w.sent {
		return true
	}
	if m.awaitsFinals(e) && !e.hurried {
		return false
	}
	finals := map[consensus.Peer][]float32{}
	for peer, f := range m.neighbours.finals {
		lags := m.agrees() && m.placed() && m.job.Lags(f.position, m.recipe.Position())
		if !lags && m.recipe.Admits(f.params) {
			finals[peer] = f.params
		}
	}
	averaged := consensus.Averaged{Training: len(m.neighbours.progress)}
	e.model, averaged.Finished = m.recipe.FinalAverage(e.model, finals)
	if averaged.Finished > 0 {
		m.forgetFinal()
		e.contributors = slices.AppendSeq(e.contributors, maps.Keys(finals))
	}
	m.emit(averaged)
	return true
}

// awaitsFinals reports whether a delivery or a final estimate is outstanding.
func (m *Machine) awaitsFinals(e *ending) bool {
	if e.together() {
		m.repeatFinal(e)
		return len(m.averagesWith()) > 0 && !e.expired(m.now)
	}
	delivered := len(e.pending) == 0
	if delivered {
		e.deadline = min(e.deadline, m.now.Add(finalWait))
	}
	return m.now < e.deadline && (!delivered || m.expectsFinal())
}

// repeatFinal sends the final estimate again where it has failed.
func (m *Machine) repeatFinal(e *ending) {
	if !e.retrying {
		return
	}
	for peer, p := range m.job.partners.sorted {
		switch seq, unsent := e.pending[peer]; {
		case !unsent || !p.linked:
		case seq == 0:
			m.sendFinalTo(e, peer)
		default:
			e.busy(m.now) // the driver ends a send that stalls
		}
	}
}

// averagesWith returns the neighbours with which a final estimate is outstanding, in either direction. One with another
// total needs it too, because it would otherwise take this peer for lost.
func (m *Machine) averagesWith() (peers []consensus.Peer) {
	early := m.now < m.ending.began.Add(health.AbsenceTimeout)
	for peer, p := range m.job.partners.sorted {
		_, unsent := m.ending.pending[peer]
		_, unheard := m.neighbours.progress[peer]
		sameTotal := p.report.Total == m.job.Total()
		var waits bool
		switch {
		case !p.linked:
		case sameTotal && p.report.Stage == protocol.StageAveraging:
			waits = unsent || unheard
		case sameTotal && p.report.Stage == protocol.StageTraining:
			waits = early && (unsent || unheard) && !m.job.Lags(p.report.Position, m.job.ModelPosition())
		case !sameTotal:
			waits = early && unsent
		}
		if waits {
			peers = append(peers, peer)
		}
	}
	return peers
}

// sendFinal sends the peer's model to the neighbours that are training or have just finished.
func (m *Machine) sendFinal(e *ending) {
	clear(e.pending)
	peers := slices.AppendSeq(slices.Collect(maps.Keys(m.neighbours.progress)), maps.Keys(m.neighbours.finals))
	slices.Sort(peers)
	m.sendFinalTo(e, peers...)
}

func (m *Machine) sendFinalTo(e *ending, peers ...consensus.Peer) {
	final := m.recipe.FinalEstimate(e.model)
	m.lastSeq = max(m.lastSeq+1, final.Seq)
	final.Seq = m.lastSeq
	for _, peer := range peers {
		e.pending[peer] = final.Seq
		m.emit(m.addressed(consensus.Send{To: peer, Message: final}))
	}
}

// expectsFinal reports whether a neighbour may finish within finalWait. A peer that has reached the step limit knows
// how many steps its neighbours have left.
func (m *Machine) expectsFinal() bool {
	limit := m.config.Limits.Steps
	for _, p := range m.neighbours.progress {
		left := float64(limit) - float64(p.steps)
		if limit == 0 || m.Steps() < limit || left*float64(p.stepTime) <= float64(finalWait) {
			return true
		}
	}
	return false
}

// expect records a message that must be delivered before the peer ends. e may be nil.
func (e *ending) expect(s consensus.Send) {
	if e == nil {
		return
	}
	if estimate, ok := s.Message.(consensus.Estimate); ok && estimate.Last {
		e.pending[s.To] = estimate.Seq
	}
}

// settle records that a message needs no further wait. e may be nil.
func (e *ending) settle(to consensus.Peer, seq uint64) {
	if e != nil && e.pending[to] == seq {
		delete(e.pending, to)
	}
}

// fail records that a message will not arrive. Peers that end together send it again. e may be nil.
func (e *ending) fail(to consensus.Peer, seq uint64) {
	if e != nil && e.together() && e.pending[to] == seq {
		e.pending[to] = 0
	} else {
		e.settle(to, seq)
	}
}
