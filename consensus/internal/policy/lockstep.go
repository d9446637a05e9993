package policy

import (
	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/protocol"
)

// Lockstep is the update rule and the mix set of synchronous rounds. It is used with [AllPartners].
type Lockstep struct{ Plain }

// AllPartners waits until every live partner has published for this round or a later one.
var AllPartners Until = func(m *engine.Machine) bool {
	return !m.Any(func(n *engine.Neighbour) bool { return m.IsPartner(n) && n.Inbox.EstimateFrom(m.Round()) == nil })
}

// Apply adds the update in the round of the partners.
func (l Lockstep) Apply(m *engine.Machine, done protocol.Trained) {
	CatchUp(m)
	l.Plain.Apply(m, done)
}

// CatchUp skips to the round of the partners. They are ahead only if this peer has rejoined or they timed out.
func CatchUp(m *engine.Machine) {
	var latest uint64
	for n := range m.Live() {
		if m.IsPartner(n) {
			latest = max(latest, n.Inbox.LastPublished())
		}
	}
	m.SkipTo(latest)
}

// Receive stores an estimate for its round.
func (Lockstep) Receive(m *engine.Machine, from *engine.Neighbour, message protocol.Message) string {
	if e, ok := message.(protocol.Estimate); ok {
		return store(m, from, e)
	}
	return protocol.ReasonNotSpoken
}

func store(m *engine.Machine, from *engine.Neighbour, e protocol.Estimate) string {
	if e.Round < m.Round() {
		return protocol.ReasonOldRound
	}
	entry := from.Inbox.Open(e.Round, m.MaxAhead())
	if entry.Estimate != nil && entry.Estimate.Seq >= e.Seq {
		return protocol.ReasonOldEstimate
	}
	entry.Estimate, entry.Arrived = &e, m.Now()
	return ""
}

// Gather mixes the estimates of this round or, from a partner that is ahead, the first later one. Both ends of an
// edge use the degrees published with the round, or the schedule, so the mixing matrix is symmetric.
func (Lockstep) Gather(m *engine.Machine, mix *engine.Mix) {
	degree := max(m.Last().Degree, m.Degree())
	for n := range m.Live() {
		switch e := n.Inbox.EstimateFrom(m.Round()); {
		case !m.IsPartner(n):
		case e == nil:
			mix.Miss(n)
		case m.Scheduled():
			mix.Add(n, e.Estimate, e.Arrived, m.ScheduledWeight(n))
		default:
			mix.Add(n, e.Estimate, e.Arrived, engine.Metropolis(degree, e.Estimate.Degree))
		}
	}
}
