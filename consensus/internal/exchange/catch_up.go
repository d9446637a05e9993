package exchange

import (
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

// A fragment that lags is fetched as a joining peer fetches it, while training continues. An exchange cannot replace
// it: its code leaves an error of a third of the distance, which no position accounts for. The exchange that reveals
// the lag therefore moves neither side.

// lags is health.Lags for two positions of a fragment, one here and one at n. Under a robust rule, no peer takes
// another's values.
func (m *Machine) lags(n *neighbour, position, other float64) bool {
	if !m.placedWith(n) || m.config.Attackers > 0 {
		return false
	}
	slowness := m.slowness(n)
	blocks := max(float64(m.period)/float64(max(m.blockTime(), 1)), 1, slowness) // of this peer, between two exchanges
	return health.Lags(position, other, m.blockAdvance, blocks*max(1/slowness, 1)*m.blockAdvance)
}

// catchUpWith requests a fragment that n has at the given position, and the others that lag that position, as far as
// the window allows. The clock is the mean of the fragments, so those that stay behind would skip steps if n left.
func (m *Machine) catchUpWith(n *neighbour, index int, position float64) {
	room := m.partWindow()
	for _, other := range m.neighbours {
		other.expireRequests(m.now)
		room -= len(other.requested)
	}
	wanted := []int{index}
	for i := range m.fragments {
		switch f := &m.fragments[i]; {
		case i == index:
		case f.fetched != nil:
			room--
		case m.lags(n, f.position, position):
			wanted = append(wanted, i)
		}
	}
	for _, i := range wanted {
		if room > 0 && !m.expected(n, i) {
			m.requestPart(n, i)
			room--
		}
	}
}

// planCatchUp writes the parts that have arrived, unless their fragments have overtaken them.
func (m *Machine) planCatchUp() {
	for index := range m.fragments {
		f := &m.fragments[index]
		p := f.fetched
		f.fetched = nil
		if p == nil || p.position <= f.position {
			continue
		}
		if f.ask != nil { // its answer would apply to the old values
			m.cancelAsk(f.ask)
		}
		task := protocol.Task{Op: protocol.OpWrite, Index: index, Data: p.data, Limit: health.MaxPartGrowth}
		m.turn.copied = true
		m.add(task, func(out protocol.Outcome) {
			if out.Fault != 0 {
				m.reject(p.from, out)
				return
			}
			f.position = p.position
		})
	}
}
