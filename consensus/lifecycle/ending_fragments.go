package lifecycle

import "github.com/starling-ml/starling/consensus"

// fragmentEnding ends recipe trickle, whose own machine takes the final average. It therefore stops that machine at the
// end of the average if there is one, and otherwise at the end of the drain.
type fragmentEnding struct {
	exchanges bool // there was a neighbour to average with
}

func (*fragmentEnding) beginDrain(*Machine, *ending) {}

func (f *fragmentEnding) drained(m *Machine, e *ending) bool {
	return e.afterDrain == averaging || f.stop(m, e)
}

func (f *fragmentEnding) beginAverage(m *Machine, e *ending) {
	if m.agrees() {
		m.dropLaggards()
	}
	m.forward(consensus.Finish{Drifts: !e.together() && m.guard.Drifts(), Agrees: m.agrees()})
	neighbours := len(m.neighbours.progress)
	if f.exchanges = m.recipe.Finishing() && neighbours > 0; f.exchanges {
		m.emit(consensus.Averaging{Neighbours: neighbours})
	}
}

func (f *fragmentEnding) averaged(m *Machine, e *ending) bool {
	missed := e.together() && m.offered() && !m.recipe.Serves() // that neighbour no longer exchanges
	continues := m.recipe.Finishing() && !missed && !e.hurried
	if continues || !f.stop(m, e) {
		return false
	}
	if missed {
		e.contributors = nil
	}
	return true
}

// stop stops the recipe's machine and sets e.model. It reports false if an Access must end first.
func (f *fragmentEnding) stop(m *Machine, e *ending) bool {
	if e.together() && m.accessing && !e.hurried {
		return false
	}
	m.forward(consensus.Leaving{})
	if e.model = m.recipe.Params(); !f.exchanges {
		e.model = m.ownModel()
	}
	return true
}

// dropLaggards keeps the neighbours that lag out of the final exchanges. They fetch the result instead.
func (m *Machine) dropLaggards() {
	for peer, p := range m.job.Neighbours {
		if m.neighbours.progress[peer].hasModel && m.job.Lags(p.Position, m.job.ModelPosition()) {
			m.forward(consensus.Left{Peer: peer})
		}
	}
}
