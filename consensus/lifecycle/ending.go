package lifecycle

import "github.com/starling-ml/starling/consensus"

// ending is the state of a peer from Finish or Leaving on.
type ending struct {
	average      bool // the peer takes a final average
	keepEstimate bool // see consensus.Leaving
	hurried      bool // Leaving came during the final average, which then waits no longer
	together     bool // the clock has reached the total, so the neighbours end too
	began        consensus.Time

	procedure
	agreement *agreement                // follows the procedure if the peers end together
	deadline  consensus.Time            // of the current wait; Never if only the recipe waits
	pending   map[consensus.Peer]uint64 // sequence numbers of the last estimates that await delivery

	ended  bool
	model  []float32 // the result; nil in place
	report consensus.Ended
}

// procedure is the part of an ending that depends on the recipe: wholeEnding or fragmentEnding.
type procedure interface {
	begin(m *Machine, e *ending)
	// advance runs after every event. It reports true once it has set e.model.
	advance(m *Machine, e *ending) bool
}

// agrees reports whether the peers end with one model. Under a robust rule, no peer takes another's.
func (m *Machine) agrees() bool { return m.ending.together && m.config.Options.Robust == "" }

func (m *Machine) beginEnding(e *ending) {
	if m.ending != nil {
		m.emit(consensus.Ignored{Reason: consensus.ReasonGone})
		return
	}
	e.procedure, e.deadline, e.pending = &wholeEnding{}, consensus.Never, map[consensus.Peer]uint64{}
	if m.fragmented {
		e.procedure = &fragmentEnding{}
	}
	m.ending, m.join, e.began = e, nil, m.now
	if m.agrees() && (m.job.Behind() || !m.job.Done()) && m.hasCompany() {
		e.average = false // its model lacks the end of the run, so it takes that of its neighbours
	}
	e.begin(m, e)
}

func (m *Machine) handleLeaving(ev consensus.Leaving) {
	if m.Phase() == Finishing {
		m.ending.hurried = true
		return
	}
	m.beginEnding(&ending{keepEstimate: ev.KeepEstimate})
}

func (m *Machine) continueEnding() {
	e := m.ending
	if e.ended || e.agreement == nil && !e.advance(m, e) {
		return
	}
	if e.agreement == nil && m.agrees() && !e.hurried && m.hasCompany() {
		e.agreement = newAgreement(m, e)
	}
	if e.agreement != nil && !e.agreement.advance(m, e) {
		return
	}
	if e.together && !e.hurried {
		m.job.Complete()
	}
	e.ended, e.deadline = true, consensus.Never
	clear(m.neighbours.finals)
	m.emit(e.report)
}

// ownModel returns the best model that the peer has without a final average.
func (m *Machine) ownModel() []float32 {
	if m.ending.keepEstimate {
		return m.recipe.Params()
	}
	return m.Model()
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

// settle records that a message was delivered or has failed. e may be nil.
func (e *ending) settle(to consensus.Peer, seq uint64) {
	if e != nil && e.pending[to] == seq {
		delete(e.pending, to)
	}
}

// handleRestart replaces the recipe's machine, which has stopped, with one that continues from the final model.
func (m *Machine) handleRestart() {
	if m.Phase() != Ended {
		m.emit(consensus.Ignored{Reason: consensus.ReasonKnown})
		return
	}
	m.replaceRecipe(m.recipeState(), false)
	m.ending = nil
	if m.job != nil {
		m.job.NewTrainer()
		m.halted = false
	}
}

// fragmentEnding ends recipe trickle, whose own machine takes the final average.
type fragmentEnding struct {
	averages bool // there was a neighbour to exchange with
}

func (f *fragmentEnding) begin(m *Machine, e *ending) {
	if !e.average {
		return
	}
	m.forward(consensus.Finish{Drifts: !e.together && m.guard.Drifts(), Agrees: m.agrees()})
	neighbours := len(m.neighbours.progress)
	if f.averages = m.recipe.Finishing() && neighbours > 0; f.averages {
		m.emit(consensus.Averaging{Neighbours: neighbours})
	}
}

func (f *fragmentEnding) advance(m *Machine, e *ending) bool {
	if e.together && m.offered() && !m.recipe.Serves() { // that neighbour no longer exchanges
		e.average = false
	}
	if !e.hurried && (e.average && m.recipe.Finishing() || e.together && m.accessing) {
		return false
	}
	m.forward(consensus.Leaving{})
	if e.model = m.recipe.Params(); !f.averages {
		e.model = m.ownModel()
	}
	return true
}
