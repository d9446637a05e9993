package lifecycle

import (
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
)

// ending is the state of a peer from Finish or Leaving on. It passes through these stages in order:
//
//	draining --> [averaging] --> [agreeing] --> ended
//
// Its cause and the state of the run at its beginning decide whether the peer averages; see takesAverage. It agrees if
// it ends together with its neighbours; see agrees. Only the methods named become change the stage.
type ending struct {
	cause      cause
	procedure  procedure
	began      consensus.Time
	stage      stage
	afterDrain stage // averaging, or agreeing if the peer takes no final average
	hurried    bool  // a later Leaving has ended all waits for neighbours

	deadline consensus.Time            // of the current wait; Never if only the recipe waits
	pending  map[consensus.Peer]uint64 // the Seq of the last estimates that await delivery; 0: it failed

	// These are used if the peers end together.
	watchdog
	contributors []consensus.Peer   // whose training is in the model, this peer too; nil: it has missed the end
	agreement    *agreement         // nil before that stage
	told         protocol.Agreement // the last message to the neighbours
	toldAt       consensus.Time

	// These are set for the cause decided.
	stoppedAt uint64    // the clock at that time
	chosen    []float32 // the model that the script has ended with; nil in place

	model  []float32 // the result; nil in place
	report consensus.Ended
}

// stage is a part of an ending.
type stage int

const (
	draining  stage = iota // the recipe completes what it has begun
	averaging              // the peer takes the final average with its neighbours
	agreeing               // it settles on one model with them (agreement.go)
	ended
)

// cause is why a peer ends.
type cause int

const (
	left           cause = iota // Leaving
	metTarget                   // Leaving with KeepEstimate
	finishedAlone               // Finish before the total, or without a clock
	reachedTotal                // Finish at the total, which for a loop without one is its last shared step
	decided                     // its script has ended the run before the total (early.go)
	awaitsDecision              // its script has left its loop, and another peer decides
)

// together reports whether the neighbours end too.
func (e *ending) together() bool { return e.cause >= reachedTotal }

// procedure is the part of an ending that depends on the recipe: wholeEnding or fragmentEnding. The methods that report
// the end of a stage run after every event of that stage. By the end of the last, they have set e.model.
type procedure interface {
	beginDrain(m *Machine, e *ending)
	drained(m *Machine, e *ending) bool
	beginAverage(m *Machine, e *ending)
	averaged(m *Machine, e *ending) bool
}

// isAt reports whether the peer is in a stage of its ending.
func (m *Machine) isAt(s stage) bool { return m.ending != nil && m.ending.stage == s }

// endsTogether reports whether the peer has begun to end with the run.
func (m *Machine) endsTogether() bool { return m.ending != nil && m.ending.together() }

// agrees reports whether the peers end with one model. Under a robust rule, no peer takes another's.
func (m *Machine) agrees() bool { return m.endsTogether() && m.config.Options.Robust == "" }

func (m *Machine) handleFinish() {
	if m.ending == nil && m.job != nil && m.conclude() {
		m.beginEnding(&ending{cause: reachedTotal})
	} else {
		m.beginEnding(&ending{cause: finishedAlone})
	}
}

func (m *Machine) handleLeaving(ev consensus.Leaving) {
	switch {
	case m.Phase() == Finishing:
		m.ending.hurried = true
	case ev.KeepEstimate:
		m.beginEnding(&ending{cause: metTarget})
	default:
		m.beginEnding(&ending{cause: left})
	}
}

// beginEnding completes an ending that has its cause.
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
	if e.together() {
		e.watchdog = m.newWatchdog()
	}
	if m.agrees() {
		e.contributors = m.sharedContributors()
		m.reopenUnused()
	}
	e.becomeDraining(m)
}

// takesAverage reports whether the peer takes a final average. One that agrees with the others does not if it already
// has their model, or will fetch it.
func (m *Machine) takesAverage() bool {
	switch e := m.ending; {
	case !m.agrees():
		return e.cause >= finishedAlone
	case e.cause == decided || m.endsShared() || m.storedFinal() != nil || m.offered():
		return false
	}
	lacksTheEnd := m.job.hasNeighbours() && (m.job.Behind() || !m.job.Done())
	return !lacksTheEnd
}

func (e *ending) becomeDraining(m *Machine) {
	e.stage = draining
	e.afterDrain = agreeing
	if m.takesAverage() {
		e.afterDrain = averaging
	}
	e.procedure.beginDrain(m, e)
}

func (e *ending) becomeAveraging(m *Machine) {
	e.stage = averaging
	e.contributors = []consensus.Peer{m.config.Self}
	e.procedure.beginAverage(m, e)
}

// becomeAgreeing passes on to ended if there is no agreement, or if the peer has only parts of a model.
func (e *ending) becomeAgreeing(m *Machine) {
	clear(m.neighbours.finals)
	if !m.agrees() || m.Fetching() {
		e.becomeEnded(m)
		return
	}
	e.stage = agreeing
	e.agreement = beginAgreement(m, e)
}

func (e *ending) becomeEnded(m *Machine) {
	if e.stage == agreeing {
		e.agreement.conclude(m)
	} else if e.together() && !e.hurried {
		m.job.Settle(m.job.Shortfall())
	}
	if e.cause == reachedTotal {
		m.job.RecordEnding(m.now.Sub(e.began))
	}
	e.stage = ended
	e.deadline = consensus.Never
	m.emit(e.report)
}

// advance runs after every event, and passes all stages that are complete.
func (e *ending) advance(m *Machine) {
	if e.stage != ended && e.together() {
		e.tick(m.now)
		e.deadline = e.retryAt
	}
	if e.stage == draining && e.procedure.drained(m, e) {
		if e.afterDrain == averaging {
			e.becomeAveraging(m)
		} else {
			e.becomeAgreeing(m)
		}
	}
	if e.stage == averaging && e.procedure.averaged(m, e) {
		e.becomeAgreeing(m)
	}
	if e.stage == agreeing && e.agreement.advance(m, e) {
		e.becomeEnded(m)
	}
}

// ownModel returns the best model that the peer has without a final average. Peers that end together need no moving
// average, which would lack the last steps: their drifts cancel in the final average.
func (m *Machine) ownModel() []float32 {
	switch e := m.ending; {
	case e.chosen != nil:
		return e.chosen
	case e.cause == metTarget || e.together():
		return m.recipe.Params()
	}
	return m.Model()
}

// noteContributors records a mix, which outdates a stored record and may be part of the final average.
func (m *Machine) noteContributors(used []consensus.Source) {
	for _, s := range used {
		m.forgetFinal()
		if e := m.ending; m.endsTogether() {
			e.busy(m.now)
			if e.stage == averaging && !slices.Contains(e.contributors, s.Peer) {
				e.contributors = append(e.contributors, s.Peer)
			}
		}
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
