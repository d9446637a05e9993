package exchange

import (
	"slices"

	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

// finish is the state of the final average.
type finish struct {
	began, progress protocol.Time
	parts           int  // see noteServed
	drifts          bool // see driftShare
	agrees          bool // the peers go on to agree on one model
	// enough is the time from which fragment.MinFinals then suffice. On a slow link, further exchanges would cost more
	// than they gain.
	enough protocol.Time
	// needed is the time until which the peer stays for a finishing neighbour that still asks.
	needed protocol.Time
}

const (
	// maxFinalCopies bounds how many times over a finishing peer sends its model to joining neighbours.
	maxFinalCopies = 16
	// driftLead is the inverse of the share of the run up to which a peer's lead may be drift rather than progress.
	driftLead = 8
)

// Finishing reports whether the final average is in progress.
func (m *Machine) Finishing() bool { return m.phase == protocol.PhaseFinishing && !m.stopped }

func (m *Machine) beginFinish(ev protocol.Finish) {
	if m.stopped = m.phase == protocol.PhaseJoining || !m.started; m.stopped || m.Finishing() {
		return
	}
	m.cancelBlock()
	m.shares = false
	drifts := ev.Drifts && m.heard <= m.round+m.round/driftLead
	m.missed = m.missed && !drifts
	m.recordMissed()
	m.phase, m.finish = protocol.PhaseFinishing, finish{began: m.now, progress: m.now, drifts: drifts, agrees: ev.Agrees}
	m.finish.enough = m.now.Add(max(m.now.Sub(m.startedAt).Times(fragment.FinalShare), health.ContactTimeout))
	m.announce()
}

// noteOffer keeps this peer in the final average while n asks. A neighbour that has just joined needs longer than the
// others, because it has no scales and a narrow window.
func (m *Machine) noteOffer(n *neighbour) {
	if !m.finish.agrees && n.phase == protocol.PhaseFinishing {
		m.finish.needed = m.now.Add(health.RepeatInterval)
	}
}

// averaged reports whether the final average of a fragment is complete.
func (m *Machine) averaged(f *fragmentState) bool {
	return f.finals >= fragment.FinalExchanges ||
		m.finish.agrees && f.finals >= fragment.MinFinals && m.now >= m.finish.enough
}

// driftShare returns the fraction of the difference by which a finishing peer moves towards n, if their updates mostly
// cancel. A neighbour that has trained longer since the fragment's last exchange, as when this peer's script evaluates
// before it ends, has then only moved towards its own data. Weights inverse to the two periods remove that drift.
func (m *Machine) driftShare(n *neighbour, index int) (share float32, ok bool) {
	last := m.fragments[index].round
	own, theirs := m.round-min(last, m.round), n.round-min(last, n.round)
	ok = m.finish.drifts && own != theirs && max(own, theirs) <= m.round/driftLead
	return float32(own) / float32(max(own+theirs, 1)), ok
}

// countFinal records an exchange of the final average. asked says that this peer began it. One exchange with a
// neighbour that still trains suffices, because more would hold that neighbour back. That must not be an answer,
// because the neighbour's ask may predate its last steps.
func (m *Machine) countFinal(n *neighbour, f *fragmentState, asked bool) {
	if m.phase != protocol.PhaseFinishing || f.finals >= fragment.FinalExchanges {
		return
	}
	f.finals, m.finish.progress = f.finals+1, m.now
	if asked && n.phase == protocol.PhaseTraining && f.lag.exchanges == 0 && !m.finish.drifts {
		f.finals = fragment.FinalExchanges
	} else if len(m.neighbours) == 1 { // a pair needs only to remove the rounding error
		f.finals++
	}
}

func (m *Machine) patience() protocol.Duration {
	wait := health.ContactTimeout
	for _, n := range m.neighbours {
		wait = max(wait, 4*n.latency, min(n.stepTime, health.RequestTimeout).Times(3*float64(m.config.LocalSteps)))
	}
	return min(wait, health.RequestTimeout)
}

func (n *neighbour) joins() bool { return n.phase == protocol.PhaseJoining }

// noteServed records the progress of a joining neighbour's transfer. One that fetches without end cannot hold this
// peer.
func (m *Machine) noteServed() {
	if m.phase == protocol.PhaseFinishing {
		m.finish.parts++
	}
	if m.finish.parts < 2*maxFinalCopies*m.layout.Count { // a part counts when it is read and when it arrives
		m.served = m.now
	}
}

// Serves reports whether a joining neighbour's transfer is making progress.
func (m *Machine) Serves() bool {
	recent := m.served > 0 && m.now.Sub(m.served) < health.RequestTimeout
	return recent && slices.ContainsFunc(m.neighbours, (*neighbour).joins)
}

// finished reports whether the final average has ended. The peer also stays for a neighbour that fetches the model.
func (m *Machine) finished() bool {
	began := max(m.finish.began, m.served)
	switch {
	case m.phase != protocol.PhaseFinishing || m.turn.open() || m.Serves():
		return false
	case m.now.Sub(max(m.finish.progress, began)) >= m.patience() || m.now.Sub(began) >= health.StallTimeout:
		return true
	case slices.ContainsFunc(m.neighbours, (*neighbour).joins):
		return false
	case !slices.ContainsFunc(m.neighbours, (*neighbour).hasModel):
		return true
	case m.now < m.finish.needed:
		return false
	}
	return len(m.promises) == 0 && m.queued(protocol.FragmentAnswer) == 0 &&
		!slices.ContainsFunc(m.fragments, func(f fragmentState) bool { return f.ask != nil || !m.averaged(&f) })
}
