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

// catchUpWith requests a fragment from n, unless that is under way or the parts would exceed the window.
func (m *Machine) catchUpWith(n *neighbour, index int) {
	open := 0
	for _, other := range m.neighbours {
		other.expireRequests(m.now)
		open += len(other.requested)
	}
	for i := range m.fragments {
		if i != index && m.fragments[i].fetched != nil {
			open++
		}
	}
	if open < m.partWindow() && !m.expected(n, index) {
		m.requestPart(n, index)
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
