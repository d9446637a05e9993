package lifecycle

import (
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/internal/health"
)

// family is how a kind of recipe takes, offers, measures and ends its model. It is wholeModels, fragments or
// sharedModel.
type family interface {
	// take handles the answer to FetchState. It reports false if the peer must ask again.
	take(m *Machine, e consensus.StateFetched) bool
	// snapshots returns the estimates from which a joining peer can start.
	snapshots(m *Machine) []consensus.Snapshot
	// mustPublish reports whether a peer that holds its first block needs an empty one before it has a snapshot.
	mustPublish(m *Machine) bool
	// length returns the steps of training in the model. It reports false if the recipe does not know them, so that the
	// history must infer them from blocks and mixes.
	length(m *Machine) (steps uint64, known bool)
	// newProcedure returns the final average.
	newProcedure() procedure
}

func familyOf(o consensus.Options) family {
	switch {
	case o.Fragmented():
		return fragments{}
	case o.Coded():
		return sharedModel{}
	}
	return wholeModels{}
}

// wholeModels are the recipes whose peers average whole estimates.
type wholeModels struct{}

// take adopts the fetched state. Without one, the peer's own parameters remain.
func (wholeModels) take(m *Machine, e consensus.StateFetched) bool {
	switch {
	case e.Snapshot.Params != nil:
		m.adopt(e.Snapshot, e.Donors)
	case m.awaitsInitialModel(e.Stateless):
		m.join.retries++
		m.join.fetchAt = m.now.Add(health.MinTimeout)
		return false
	case !m.config.OwnInitial && m.Steps() == 0 && len(e.Stateless) > 0: // all begin with the same parameters
		if first := slices.Min(e.Stateless); first < m.config.Self {
			m.fetchBuffers(first)
		}
	}
	return true
}

// snapshots offers no estimate of round 0, unless a joining peer has other initial parameters.
func (wholeModels) snapshots(m *Machine) []consensus.Snapshot {
	all := m.recipe.Snapshots()
	published := slices.ContainsFunc(all, func(s consensus.Snapshot) bool { return s.Round > 0 })
	needed := m.Round() > 0 || m.config.OwnInitial
	if !m.holdsFinal() && (published || !needed) {
		return all
	}
	own := m.recipe.FinalEstimate(m.Params())
	return []consensus.Snapshot{{
		Origin: m.config.Self, Seq: own.Seq, Round: max(own.Round, 1), Steps: own.Steps, Params: own.Params,
	}}
}

func (wholeModels) mustPublish(m *Machine) bool      { return m.Round() <= 1 }
func (wholeModels) length(m *Machine) (uint64, bool) { return m.placedLength() }
func (wholeModels) newProcedure() procedure          { return &wholeEnding{} }

// fragments is recipe trickle, whose own machine fetches and serves the model over its links.
type fragments struct{}

func (fragments) take(m *Machine, _ consensus.StateFetched) bool {
	m.beginFetch()
	return true
}

func (fragments) snapshots(*Machine) []consensus.Snapshot { return nil }
func (fragments) mustPublish(*Machine) bool               { return false }
func (fragments) length(m *Machine) (uint64, bool)        { return m.placedLength() }
func (fragments) newProcedure() procedure                 { return &fragmentEnding{} }

// sharedModel is recipe coded, whose peers all hold one model from the start.
type sharedModel struct{ wholeModels }

func (sharedModel) mustPublish(*Machine) bool        { return false }
func (sharedModel) length(m *Machine) (uint64, bool) { return m.Steps(), true }
func (sharedModel) newProcedure() procedure          { return &wholeEnding{shared: true} }
