package lifecycle

import (
	"maps"
	"slices"
	"strings"

	"github.com/starling-ml/starling/consensus"
)

// Phase is a part of a peer's life.
type Phase int

// Values of Phase.
const (
	Joining    Phase = iota // the peer does not have the run's model yet
	Training                // it trains and mixes
	Outlasting              // it trains, anchored to the model that it shared with neighbours that have left
	Finishing               // it takes the final average, or hands over what its recipe conserves
	Ended                   // it has its final model
)

// String returns the name of the phase in lower case.
func (p Phase) String() string {
	return [...]string{"joining", "training", "outlasting", "finishing", "ended"}[p]
}

// Phase returns the current phase.
func (m *Machine) Phase() Phase {
	switch {
	case m.isAt(ended):
		return Ended
	case m.ending != nil:
		return Finishing
	case m.join != nil || m.Fetching():
		return Joining
	case m.guard.Anchored():
		return Outlasting
	}
	return Training
}

// AwaitsState reports whether a joining peer has yet to emit Connect.
func (m *Machine) AwaitsState() bool { return m.join != nil }

// Fetching reports whether fragments of the run's model are still missing. Such parameters must not be saved, even if
// the peer has ended.
func (m *Machine) Fetching() bool { return m.fragmented && m.recipe.Expects() }

// ModelLost reports whether the parameters have gone with a trainer, and the peer has neither fetched them all nor
// trained since. What a new trainer holds is then older than the peer's steps and clock, and must not be saved.
func (m *Machine) ModelLost() bool { return m.lost }

// NeedsLinks reports whether the peer is waiting for the last estimates on its current links. Meanwhile the
// driver must not replace those links because of a new graph.
func (m *Machine) NeedsLinks() bool {
	return (m.isAt(draining) || m.isAt(averaging)) && (!m.fragmented || m.ending.together())
}

// Status describes a peer's relation to its neighbours.
type Status struct {
	Training  int  // linked neighbours that have not finished
	Partners  int  // those of them with which the peer has mixed
	Holding   bool // the first step may still wait for Config.MinPeers
	Alone     bool // there are too few partners to mix with
	Outlasted bool // a neighbour has finished, and none has joined since
	Anchored  bool // training is constrained
	AnchorDue bool // the peer is alone, and its next block will be the first that is constrained
}

// Status returns the current status.
func (m *Machine) Status() Status {
	return Status{
		Training: len(m.neighbours.progress), Partners: m.guard.Partners(), Alone: m.guard.Alone(),
		Outlasted: m.neighbours.outlasted, Anchored: m.guard.Anchored(), AnchorDue: m.guard.AnchorDue(),
		Holding: !m.start.over && m.neededPeers() > 1,
	}
}

// Params returns the current estimate or, once the peer has ended, its final model. It is nil with Config.InPlace.
func (m *Machine) Params() []float32 {
	if m.holdsFinal() {
		return m.ending.model
	}
	return m.recipe.Params()
}

// Round returns the number of rounds closed or skipped.
func (m *Machine) Round() uint64 { return m.recipe.Round() }

// Steps returns the total number of local steps in the estimate.
func (m *Machine) Steps() uint64 { return m.recipe.Steps() }

// Recipe returns the recipe's machine, which the caller must not step. A later Step may replace it.
func (m *Machine) Recipe() *consensus.Machine { return m.recipe }

// State returns what Restore needs.
func (m *Machine) State() consensus.State {
	s := m.recipeState()
	if m.job != nil {
		s.Job = m.job.State()
		s.Job.Together = m.start.begun || m.neighbourTrains()
		s.Ending = m.job.endingState()
	}
	if !m.placed() { // the recipe has not kept them up to date
		s.Position, s.Positions = 0, nil
	}
	if m.meetings != nil {
		s.Lineage = new(m.meetings.history.State())
	}
	if m.savesGuard() {
		m.guard.Save(&s)
	}
	return s
}

// Model returns the peer's best model: the final one or, under high drift, the moving average of its estimate.
func (m *Machine) Model() []float32 {
	if m.Phase() == Ended {
		return m.ending.model
	}
	return m.guard.Model(m.recipe.Params())
}

// Checkpoint returns the State and the model to store with it. That is Model, unless Config.Large leaves out the moving
// average.
func (m *Machine) Checkpoint() (s consensus.State, model []float32) {
	if m.savesGuard() {
		return m.State(), m.Model()
	}
	return m.State(), m.Params()
}

// savesGuard reports whether a checkpoint has the guard's state. Without it, a restored peer measures the drift again.
func (m *Machine) savesGuard() bool {
	return !m.config.Large || m.config.InPlace > 0 || m.guard.Anchored()
}

// recipeState returns the state of the recipe's machine, with the final model if there is one.
func (m *Machine) recipeState() consensus.State {
	s := m.recipe.State()
	if m.Phase() == Ended && m.ending.together() && m.placed() {
		s.Position, s.Positions = m.job.ModelPosition(), nil
	}
	if m.Phase() == Ended && !slices.Equal(m.ending.model, m.recipe.Params()) {
		s.SetVector("estimate", m.ending.model)
		// These estimates predate the final average. A resumed peer would pass them to a joining one.
		maps.DeleteFunc(s.Vectors, func(name string, _ []float32) bool {
			return name == "last" || strings.HasPrefix(name, "replica/")
		})
	}
	return s
}
