package exchange

import "github.com/starling-ml/starling/consensus/protocol"

// Each fragment has a position: the steps of the run's clock whose training it holds. Whatever a task does to the
// values of a fragment, the machine does to its position. Positions stay zero in a run without a clock.

// answer follows an OpAnswer to an ask at the given position. It returns the position that the store has compared.
func (f *fragmentState) answer(asked float64, out protocol.Outcome) float64 {
	compared := f.position + out.Enlarged
	f.position += float64(out.Decoded * out.Enlarged)
	f.move(asked-compared, out)
	return compared
}

// move adds the part of a difference by which a task has moved the fragment.
func (f *fragmentState) move(difference float64, out protocol.Outcome) {
	f.position = max(f.position+float64(float64(out.Share)*out.Decoded*difference), 0)
}

// Position returns the mean position of the parameters.
func (m *Machine) Position() float64 {
	first, sum := m.fragments[0].position, 0.0 // equal positions must give exactly that position
	for i := range m.fragments {
		lo, hi := m.layout.Range(i)
		sum += float64((m.fragments[i].position - first) * float64(hi-lo))
	}
	return max(first+sum/float64(m.layout.Params), 0)
}

// positions returns the position of each fragment, or nil if all are zero.
func (m *Machine) positions() (all []float64) {
	if m.Position() == 0 {
		return nil
	}
	for i := range m.fragments {
		all = append(all, m.fragments[i].position)
	}
	return all
}

// placeAll records that the parameters were replaced by a model at the given position.
func (m *Machine) placeAll(position float64) {
	for i := range m.fragments {
		m.fragments[i].position = position
	}
}

func (m *Machine) restorePositions(s protocol.State) {
	m.placeAll(s.Position)
	if len(s.Positions) == len(m.fragments) {
		for i, position := range s.Positions {
			m.fragments[i].position = position
		}
	}
}

// advanceAll adds a block to every fragment.
func (m *Machine) advanceAll(by float64) {
	for i := range m.fragments {
		m.fragments[i].position += by
	}
	m.trained += by
	m.blockAdvance = by
}

// placedWith reports whether the messages of n have positions.
func (m *Machine) placedWith(n *neighbour) bool { return m.config.Clocked && !m.withoutClock[n.name] }

// roomFor returns the Task.Room of an answer. The gain makes up for the lead of a faster peer. It must not carry this
// peer further than one enlarged block beyond that, as it would where step times have misled the neighbour.
func (m *Machine) roomFor(p *promise, gain float32) float64 {
	if !m.placedWith(p.from) {
		return 0
	}
	return max(p.ask.Position-m.fragments[p.index].position, 0) + float64(float64(gain)*m.blockAdvance)
}

// laggards reports which side of an exchange lacks much of the other's training.
func (m *Machine) laggards(p *promise) (own, theirs bool) {
	if !m.placedWith(p.from) {
		return m.behind(p.from, p.index), p.ask.Behind
	}
	position := m.fragments[p.index].position
	return m.lags(p.from, position, p.ask.Position), m.lags(p.from, p.ask.Position, position)
}
