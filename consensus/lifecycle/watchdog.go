package lifecycle

import (
	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/internal/health"
)

// watchdog holds the two timers of peers that end together. One repeats the requests that have no answer. The other
// ends every wait when no peer makes progress.
type watchdog struct {
	retryAt  consensus.Time
	retrying bool // the current Step repeats requests

	activity uint64         // see protocol.Agreement.Activity
	anyAt    consensus.Time // of the last progress at any peer; never before ownAt
	ownAt    consensus.Time // of the last progress at this peer
	budget   int            // of events that may still count as own progress, so that no neighbour causes them for ever
	patience consensus.Duration
}

const (
	// patienceShare is the share of the run's time for which peers wait, besides two steps of the slowest neighbour. A
	// script that trains in place answers only between its steps, and may be evaluating its model.
	patienceShare = 0.1
	// maxCopies is the number of copies of the model whose parts count as progress.
	maxCopies = 16
	// maxActivityStep bounds what one message adds to the activity, so that a false one does not exhaust the numbers.
	maxActivityStep = 1 << 24
)

func (m *Machine) newWatchdog() watchdog {
	var step consensus.Duration
	for _, p := range m.job.Neighbours {
		step = max(step, min(p.StepTime, health.StallTimeout))
	}
	patience := m.now.Sub(m.job.started).Times(patienceShare) + step.Times(2*float64(m.job.Stride()))
	return watchdog{
		retryAt: m.now.Add(health.RepeatInterval), anyAt: m.now, ownAt: m.now, budget: maxCopies * m.layout().Count,
		patience: min(max(patience, health.MaxLatency), health.StallTimeout),
	}
}

// tick runs before every advance of the ending.
func (w *watchdog) tick(now consensus.Time) {
	w.retrying = now >= w.retryAt
	if w.retrying {
		w.retryAt = now.Add(health.RepeatInterval)
	}
}

// progressed records that this peer has come closer to its end.
func (w *watchdog) progressed(now consensus.Time) {
	if w.budget > 0 {
		w.budget--
		w.ownAt = now
	}
	w.busy(now)
}

// busy records work that is under way.
func (w *watchdog) busy(now consensus.Time) { w.hear(now, w.activity+1) }

// hear takes the activity that a neighbour reports.
func (w *watchdog) hear(now consensus.Time, activity uint64) {
	if activity > w.activity {
		w.activity = min(activity, w.activity+maxActivityStep)
		w.anyAt = now
	}
}

// expired reports whether the peer stops waiting. The word of its neighbours holds it for at most health.StallTimeout.
func (w *watchdog) expired(now consensus.Time) bool {
	return now >= min(w.anyAt.Add(w.patience), w.ownAt.Add(health.StallTimeout))
}
