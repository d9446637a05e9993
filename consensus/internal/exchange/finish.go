package exchange

import (
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
)

// finish is the state of the final average.
type finish struct{ began, progress protocol.Time }

const (
	// finalExchanges is how often a fragment is exchanged with finishing neighbours. One exchange with a neighbour that
	// still trains suffices, because more would hold that neighbour back.
	finalExchanges = 6
	// minPatience and maxPatience bound the wait for the next exchange.
	minPatience, maxPatience = 5 * protocol.Second, 60 * protocol.Second
	// finishTimeout bounds the final average.
	finishTimeout = 600 * protocol.Second
)

// Finishing reports whether the final average is in progress.
func (m *Machine) Finishing() bool { return m.phase == protocol.PhaseFinishing && !m.stopped }

func (m *Machine) beginFinish() {
	if m.stopped = m.phase == protocol.PhaseJoining || !m.started; m.stopped || m.Finishing() {
		return
	}
	m.cancelBlock()
	m.recordMissed()
	m.phase, m.finish = protocol.PhaseFinishing, finish{m.now, m.now}
	m.announce()
}

func (m *Machine) countFinal(n *neighbour, f *fragmentState) {
	if m.phase != protocol.PhaseFinishing || f.finals >= finalExchanges {
		return
	}
	f.finals, m.finish.progress = f.finals+1, m.now
	if n.phase == protocol.PhaseTraining && f.lag.exchanges == 0 {
		f.finals = finalExchanges
	} else if len(m.neighbours) == 1 { // a pair needs only to remove the rounding error
		f.finals++
	}
}

func (m *Machine) patience() protocol.Duration {
	wait := minPatience
	for _, n := range m.neighbours {
		wait = max(wait, 4*n.latency, min(n.stepTime, maxPatience).Times(3*float64(m.config.LocalSteps)))
	}
	return min(wait, maxPatience)
}

// finished reports whether the final average has ended. The peer also stays for a neighbour that fetches the model.
func (m *Machine) finished() bool {
	switch {
	case m.phase != protocol.PhaseFinishing || m.turn.open():
		return false
	case m.now.Sub(m.finish.progress) >= m.patience() || m.now.Sub(m.finish.began) >= finishTimeout:
		return true
	case slices.ContainsFunc(m.neighbours, func(n *neighbour) bool { return n.phase == protocol.PhaseJoining }):
		return false
	case !slices.ContainsFunc(m.neighbours, (*neighbour).hasModel):
		return true
	}
	return len(m.promises) == 0 && m.queued(protocol.FragmentAnswer) == 0 &&
		!slices.ContainsFunc(m.fragments, func(f fragmentState) bool { return f.ask != nil || f.finals < finalExchanges })
}
