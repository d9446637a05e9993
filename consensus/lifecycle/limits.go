package lifecycle

import "github.com/starling-ml/starling/consensus"

// Limits end training. Zero means no limit.
type Limits struct {
	Steps uint64 // total local steps in the estimate or, with Config.Clock, the position of the clock
	Time  consensus.Time
}

// LimitReached returns the limit that the peer has reached at the given time, or "". The steps of a fetched state count
// only once the neighbours have confirmed them.
func (m *Machine) LimitReached(now consensus.Time) consensus.Limit {
	switch l := m.config.Limits; {
	case l.Time > 0 && now >= l.Time:
		return consensus.TimeLimit
	case m.job != nil:
		if m.job.Done() && !m.Fetching() {
			return consensus.StepLimit
		}
	case l.Steps > 0 && m.Steps() >= l.Steps && !m.recipe.Expects():
		return consensus.StepLimit
	}
	return ""
}

// nearEnd is the fraction of a limit after which a neighbour that leaves counts as finished.
const nearEnd = 0.8

// near reports whether a peer with the given steps is close to a limit.
func (l Limits) near(now consensus.Time, steps uint64) bool {
	return l.Steps > 0 && float64(steps) >= nearEnd*float64(l.Steps) ||
		l.Time > 0 && float64(now) >= nearEnd*float64(l.Time)
}

// shareTimeLimit ends a peer of recipe weighted whose time is almost over when a neighbour has finished. Its last steps
// would move it towards its own data, and leave the two with different models.
func (m *Machine) shareTimeLimit() {
	l := &m.config.Limits
	if l.Time > 0 && m.now.Add(finalWait) >= l.Time && m.recipe.Options().RoundSteps() > 0 {
		l.Time = min(l.Time, max(m.now, 1))
	}
}
