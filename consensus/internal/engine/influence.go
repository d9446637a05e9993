package engine

import (
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
)

// influence tracks how much each peer contributes to this peer's mixes. Unlike the consensus distance, it reveals a
// peer whose data no longer reach the model.
//
// In one mix, neighbour j counts w_ij / (1 + max(0, age - 2p)/p), where p is the usual time between mixes, so a
// replica that is mixed repeatedly counts less and less. The counts are averaged exponentially and normalised.
type influence struct {
	own     float64
	lastMix protocol.Time
	counted bool              // lastMix is set
	period  protocol.Duration // p
	result  []protocol.Influence
}

// influenceWindow is the time constant of the average, in periods.
const influenceWindow = 20

// updateInfluence counts the current mix and returns the influences, sorted by name.
func (m *Machine) updateInfluence() []protocol.Influence {
	f, gain := &m.influence, 1.0
	if since := m.now.Sub(f.lastMix); f.counted {
		f.period = smooth(f.period, since)
		gain = float64(since) / float64(since+influenceWindow*max(f.period, 1))
	} else {
		f.period = m.now.Sub(m.block.Began)
	}
	f.lastMix, f.counted = m.now, true

	period, self, used := float64(max(f.period, 1)), 1.0, m.mix.Used
	for _, n := range m.view.neighbours {
		count := 0.0
		if len(used) > 0 && used[0].Peer == n.Name {
			weight, age := float64(used[0].Weight), float64(used[0].Age)
			count = float64(weight * (period / (period + max(0, age-float64(2*period)))))
			self, used = self-weight, used[1:]
		}
		n.influence += float64(gain * (count - n.influence))
	}
	f.own += float64(gain * (self - f.own))

	sum := f.own
	for _, n := range m.view.neighbours {
		sum += n.influence
	}
	f.result = f.result[:0]
	for _, n := range m.view.neighbours {
		f.result = append(f.result, protocol.Influence{Peer: n.Name, Value: n.influence / sum})
	}
	at, _ := slices.BinarySearchFunc(m.view.neighbours, m.Self(), byName)
	f.result = slices.Insert(f.result, at, protocol.Influence{Peer: m.Self(), Value: f.own / sum})
	return f.result
}
