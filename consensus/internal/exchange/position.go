package exchange

import (
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

// Each fragment has a position: the steps of the run's clock whose training it holds. Whatever a task does to the
// values of a fragment, the machine does to its position. Positions stay zero in a run without a clock.

// answer follows an OpAnswer to an ask at the given position. It returns the position that the store has compared.
func (f *fragmentState) answer(asked float64, out protocol.Outcome) float64 {
	compared := f.position + out.Enlarged
	f.position += float64(out.Decoded * out.Enlarged)
	f.move(asked-compared, out)
	return compared
}

// takenPart is the part of a long distance that one exchange covers, because its code is coarse.
const takenPart = 2.0 / 3

// move adds the part of a difference by which a task has moved the fragment.
func (f *fragmentState) move(difference float64, out protocol.Outcome) {
	if f.takes > 0 {
		difference *= takenPart
	}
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

// laggards reports which side of an exchange lacks much of the other's training, and so takes its values.
func (m *Machine) laggards(p *promise) (own, theirs bool) {
	position := m.fragments[p.index].position
	switch {
	case m.lags(p.from, position, p.ask.Position):
		return true, false
	case m.lags(p.from, p.ask.Position, position):
		return false, true
	case m.placedWith(p.from): // less trained values never replace more trained ones
		return m.behind(p.from, p.index) && position <= p.ask.Position, p.ask.Behind && p.ask.Position <= position
	}
	return m.behind(p.from, p.index), p.ask.Behind
}

// takenShare returns the share of an answer whose sender has not moved, because the ask lagged. The fragment may only
// have seemed to, while the ask waited. What it has gained since then must not be added a second time.
func (m *Machine) takenShare(a *ask) float32 {
	if !m.placedWith(a.to) || a.theirs <= a.own {
		return 1
	}
	return float32(min(max(a.theirs-m.fragments[a.index].position, 0)/(a.theirs-a.own), 1))
}

// lags is health.Lags for two positions of a fragment, one here and one at n.
func (m *Machine) lags(n *neighbour, position, other float64) bool {
	slowness := m.slowness(n)
	blocks := max(float64(m.period)/float64(max(m.blockTime(), 1)), 1, slowness) // of this peer, between two exchanges
	return m.placedWith(n) && health.Lags(position, other, m.blockAdvance, blocks*max(1/slowness, 1)*m.blockAdvance)
}

// noteLag is called before the position of a fragment moves towards that of n. A fragment that has lagged takes its
// neighbours' values catchUp times.
func (m *Machine) noteLag(n *neighbour, f *fragmentState, theirs float64, out protocol.Outcome) {
	if m.lags(n, f.position, theirs) {
		f.takes = catchUp
	}
	if out.Decoded >= 0.5 {
		f.takes = max(f.takes-1, 0)
	}
}
