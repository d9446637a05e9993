package lifecycle

import (
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/lineage"
	"github.com/starling-ml/starling/consensus/protocol"
)

// join is the state of a peer that has no links, because it fetches the state of the run.
type join struct {
	want    consensus.FetchState
	fetchAt consensus.Time // of the next FetchState; Never while one is unanswered
	began   consensus.Time // of the last one
	retries int
	giver   consensus.Peer // has yet to confirm this peer's report, if any
}

// confirm handles a neighbour's update, with which it confirms that it has received this peer's report. FetchState
// closes the links, and could otherwise discard the report that tells the neighbour why.
func (j *join) confirm(from consensus.Peer, now consensus.Time) {
	if from == j.giver {
		j.giver, j.fetchAt = "", now
	}
}

// fetch is the state of a peer with Config.Lineage that fetches fragments of a model whose lineage it does not have
// yet.
type fetch struct {
	want     consensus.FetchState
	began    consensus.Time
	received bool // a part
}

const (
	// joinRetries bounds how often a peer asks again while another peer initialises the run.
	joinRetries = 40
	// founderRetries does so for a peer that waits for the founder, whose script may still be loading.
	founderRetries = int(health.StallTimeout / health.MinTimeout)
)

// beginJoin prepares to fetch a model like the one in a report, or any model if that has no ID.
func (m *Machine) beginJoin(like consensus.Lineage) {
	want := consensus.FetchState{Lineage: like.ID, Length: like.Length, Majority: m.recipe.Options().Robust != ""}
	m.join = &join{want: want, fetchAt: m.now}
}

// rejoin stops training and fetches a neighbour's model. The peer continues with its own if that fails.
func (m *Machine) rejoin(like consensus.Lineage) {
	m.start.noteModel(like)
	m.beginJoin(like)
	m.closeLinks()
	if m.block.Steps > 0 {
		m.emit(consensus.CancelTrain{Block: m.block.Block})
	}
	m.block, m.start.held = consensus.Train{}, nil
	m.replaceRecipe(m.recipe.State(), false)
}

// replaceRecipe continues from a state with a new machine, which starts at the next Wake.
func (m *Machine) replaceRecipe(state consensus.State, join bool) {
	config := m.recipeConfig()
	state.Block = m.lastBlock + 1 // the driver knows the last one as cancelled
	config.Join = join
	recipe, err := consensus.Restore(config, state)
	if err != nil {
		panic("lifecycle: cannot continue from the machine's own state: " + err.Error())
	}
	m.recipe = recipe
}

func (m *Machine) maybeFetch() {
	if m.now < m.join.fetchAt {
		return
	}
	if m.accessing { // its answer must not reach the next machine of the recipe
		m.join.fetchAt = m.now.Add(health.PollInterval)
		return
	}
	m.join.fetchAt, m.join.began, m.join.giver = consensus.Never, m.now, ""
	m.emit(m.join.want)
}

func (m *Machine) handleStateFetched(e consensus.StateFetched) {
	if m.join == nil {
		m.emit(consensus.Ignored{Reason: consensus.ReasonKnown})
		return
	}
	if m.family.take(m, e) {
		m.join = nil
		m.emit(consensus.Connect{})
	}
}

// awaitsInitialModel reports whether another peer must supply the initial model. The average of independently
// initialised models is useless, so peers that start together all take the model of the founder, or else of the lowest
// name.
func (m *Machine) awaitsInitialModel(stateless []consensus.Peer) bool {
	switch {
	case !m.config.OwnInitial || m.join.want.Lineage != 0 || m.config.Founding == protocol.Founds:
		return false
	case m.config.Founding == protocol.AwaitsFounder && m.Steps() == 0:
		return m.join.retries < founderRetries
	}
	precedes := func(p consensus.Peer) bool { return p < m.config.Self }
	return m.join.retries < joinRetries && slices.ContainsFunc(stateless, precedes)
}

// adopt replaces the recipe's machine with one that starts from s.
func (m *Machine) adopt(s consensus.Snapshot, donors []consensus.Peer) {
	config := m.recipeConfig()
	config.Blocks, config.Transfer = m.lastBlock, m.now.Sub(m.join.began)
	if s.Lineage.ID == 0 || !lineage.Valid(s.Lineage) {
		s.Lineage = consensus.Lineage{}
	}
	donor := s.Lineage
	if m.recipe.Options().Attackers > 0 { // the neighbours' estimates will say how far the run is
		s.Lineage.Position = 0
	}
	recipe, err := consensus.Join(config, s)
	if err != nil {
		m.emit(consensus.Ignored{From: s.Origin, Reason: consensus.ReasonWrongLength})
		return
	}
	m.recipe = recipe
	m.inherit(donor, m.join.began)
	m.fetchBuffers(donors...)
}

// inherit records that the peer now holds a donor's model. A donor without a lineage is of an earlier release.
func (m *Machine) inherit(donor consensus.Lineage, began consensus.Time) {
	m.forgetFinal()
	m.start.noteModel(donor)
	m.guard = m.newGuard()
	m.guard.Joined(m.Steps())
	if m.job != nil {
		m.job.Adopt(donor.Position)
	}
	if m.meetings == nil {
		return
	}
	if donor.ID == 0 {
		donor = consensus.Lineage{ID: m.config.Lineage, Length: m.Steps(), Untracked: true}
	}
	m.setHistory(lineage.Inherit(donor, began), donor.Position)
}

// beginFetch prepares a peer of recipe trickle to open its links and fetch fragments.
func (m *Machine) beginFetch() {
	if m.meetings == nil {
		return
	}
	again := m.fetch != nil || m.join.want.Lineage != 0
	m.fetch, m.meetings.source = &fetch{want: m.join.want, began: m.now}, consensus.Lineage{}
	if again {
		state := m.recipe.State()
		state.Round = 0
		m.replaceRecipe(state, true)
	}
}

// noteFetched follows the recipe's fetch of fragments.
func (m *Machine) noteFetched(e consensus.Fetched) {
	if e.From != "" && (e.Done == 1 || e.Last) { // its first part has arrived, or it began with the same parameters
		m.fetchBuffers(e.From)
	}
	m.lost = m.lost && e.Done < e.Of
	switch f := m.fetch; {
	case f == nil:
		if e.Last && e.Done > 0 {
			m.guard.Joined(m.Steps())
		}
	case !e.Last:
		f.received = true
	default:
		if e.Done == e.Of || e.From != "" {
			m.inherit(m.meetings.source, f.began)
			m.place()
		} else if !f.received {
			m.meetings.unserved = f.want
		}
		m.fetch = nil
		m.reopen() // before the status which says that the peer has a model
	}
}

// handleRefetch continues with a new trainer, which holds an older model.
func (m *Machine) handleRefetch(e consensus.Refetch) {
	m.accessing = false // the access in flight has failed
	e.Whole = e.Whole && m.ending == nil && m.job != nil && !m.job.Done()
	m.lost = !e.Whole
	m.forgetFinal()
	if m.ending == nil {
		m.halted = false // the limit is reached again once the model has arrived
		// A run that has finished is not trained again unasked.
		if m.job != nil && !m.job.Done() {
			m.job.Rewind(e.Position)
		}
	}
	m.forward(e)
}
