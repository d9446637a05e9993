package lifecycle

import (
	"slices"

	"github.com/starling-ml/starling/consensus"
)

// join is the state of a peer that has not opened its links yet.
type join struct {
	fetchAt consensus.Time // of the next FetchState; Never while one is unanswered
	retries int
}

// Retry policy while another peer initialises the run.
const (
	joinRetries       = 40
	joinRetryInterval = consensus.Second / 4
)

func (m *Machine) maybeFetch() {
	if m.now >= m.join.fetchAt {
		m.join.fetchAt = consensus.Never
		m.emit(consensus.FetchState{})
	}
}

// handleStateFetched adopts the fetched state. Without one, the initial parameters remain.
func (m *Machine) handleStateFetched(e consensus.StateFetched) {
	switch {
	case m.join == nil:
		m.emit(consensus.Ignored{Reason: consensus.ReasonKnown})
		return
	case m.fragmented: // the recipe fetches the model over its links
	case e.Snapshot.Params != nil:
		m.adopt(e.Snapshot)
	case m.awaitsInitialModel(e.Stateless) && m.join.retries < joinRetries:
		m.join.retries++
		m.join.fetchAt = m.now.Add(joinRetryInterval)
		return
	}
	m.join = nil
	m.emit(consensus.Connect{})
}

// awaitsInitialModel reports whether another peer must supply the initial model. The average of independently
// initialised models is useless, so peers that start together all take the model of the lowest name.
func (m *Machine) awaitsInitialModel(stateless []consensus.Peer) bool {
	return m.config.OwnInitial && slices.ContainsFunc(stateless, func(p consensus.Peer) bool { return p < m.config.Self })
}

// adopt replaces the recipe's machine with one that starts from s.
func (m *Machine) adopt(s consensus.Snapshot) {
	recipe, err := consensus.Join(m.recipeConfig(), s)
	if err != nil {
		m.emit(consensus.Ignored{From: s.Origin, Reason: consensus.ReasonWrongLength})
		return
	}
	m.recipe = recipe
	m.guard.Joined(s.Steps)
}
