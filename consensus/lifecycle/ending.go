package lifecycle

import (
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
)

// ending is the state of a peer from Finish or Leaving on.
type ending struct {
	average      bool // the peer takes a final average
	keepEstimate bool // see consensus.Leaving
	hurried      bool // Leaving came during the final average, which then waits no longer
	together     bool // the clock has reached the total, so the neighbours end too
	open         bool // a loop without a total has ended after a shared step; see awaitsOpenLoops
	began        consensus.Time

	procedure
	deadline consensus.Time            // of the current wait; Never if only the recipe waits
	pending  map[consensus.Peer]uint64 // the Seq of the last estimates that await delivery; 0: it failed

	// These are used if the peers end together.
	watchdog
	contributors []consensus.Peer   // the neighbours in the final average
	shared       bool               // it has taken all its steps with them instead
	agreement    *agreement         // follows the procedure
	told         protocol.Agreement // the last message to the neighbours
	toldAt       consensus.Time

	// These are set if the script has left its loop before the total; see handleEndLoop.
	stoppedAt      uint64    // the clock at which this peer has decided to end the run
	chosen         []float32 // the model that its script has ended with; nil in place
	awaitsDecision bool      // another peer decides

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

// endsTogether reports whether the peer has begun to end at the run's total.
func (m *Machine) endsTogether() bool { return m.ending != nil && m.ending.together }

// noteContributors records a mix, which outdates a stored record and may be part of the final average.
func (m *Machine) noteContributors(used []consensus.Source) {
	for _, s := range used {
		m.forgetFinal()
		if e := m.ending; m.endsTogether() {
			e.busy(m.now)
			if !slices.Contains(e.contributors, s.Peer) {
				e.contributors = append(e.contributors, s.Peer)
			}
		}
	}
}

func (m *Machine) beginEnding(e *ending) {
	if m.ending != nil {
		m.emit(consensus.Ignored{Reason: consensus.ReasonGone})
		return
	}
	e.procedure = m.family.newProcedure()
	e.began = m.now
	e.deadline = consensus.Never
	e.pending = map[consensus.Peer]uint64{}
	m.ending = e
	m.join = nil
	if m.job != nil {
		m.job.prefetch = nil
	}
	if e.average && m.sharesOpenLoop() {
		e.open = true
		e.average = false // it would mix this model into that of a neighbour which has yet to apply the last sums
	}
	if e.together || e.open {
		e.watchdog = m.newWatchdog()
	}
	if m.agrees() {
		lacksTheEnd := m.job.hasNeighbours() && (m.job.Behind() || !m.job.Done()) || e.stoppedAt > 0
		e.average = !lacksTheEnd && m.storedFinal() == nil && !m.offered()
		if m.endsShared() {
			e.average = false
			e.shared = !m.job.diverged && !m.othersEndedFirst()
			e.contributors = m.Sharing(nil).Peers
		}
		if m.meetings != nil {
			m.reopenUnused()
		}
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

// continueEnding runs after every event.
func (m *Machine) continueEnding() {
	e := m.ending
	if e.ended {
		return
	}
	if e.together || e.open {
		e.tick(m.now)
		e.deadline = e.retryAt
	}
	if m.awaitsOpenLoops() {
		return
	}
	if e.agreement == nil {
		if !e.advance(m, e) {
			return
		}
		clear(m.neighbours.finals)
		if m.agrees() && !m.Fetching() {
			e.agreement = beginAgreement(m, e)
		}
	}
	switch {
	case e.agreement != nil:
		if !e.agreement.advance(m, e) {
			return
		}
		e.agreement.conclude(m)
	case e.together && !e.hurried:
		m.job.Settle(m.job.Shortfall())
	}
	e.ended = true
	e.deadline = consensus.Never
	m.emit(e.report)
}

// ownModel returns the best model that the peer has without a final average. Peers that end together need no moving
// average, which would lack the last steps: their drifts cancel in the final average.
func (m *Machine) ownModel() []float32 {
	if m.ending.chosen != nil {
		return m.ending.chosen
	}
	if m.ending.keepEstimate || m.ending.together {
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

// settle records that a message needs no further wait. e may be nil.
func (e *ending) settle(to consensus.Peer, seq uint64) {
	if e != nil && e.pending[to] == seq {
		delete(e.pending, to)
	}
}

// fail records that a message will not arrive. Peers that end together send it again. e may be nil.
func (e *ending) fail(to consensus.Peer, seq uint64) {
	if e != nil && e.together && e.pending[to] == seq {
		e.pending[to] = 0
	} else {
		e.settle(to, seq)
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
		m.job.prefetched = nil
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
	if m.agrees() {
		m.dropLaggards()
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

// dropLaggards keeps the neighbours that lag out of the final exchanges. They fetch the result instead.
func (m *Machine) dropLaggards() {
	for peer, p := range m.job.Neighbours {
		if m.neighbours.progress[peer].hasModel && m.job.Lags(p.Position, m.job.ModelPosition()) {
			m.forward(consensus.Left{Peer: peer})
		}
	}
}
