package policy

import (
	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/protocol"
)

// Latest mixes the newest estimate of every live neighbour with Metropolis weights. A slow peer's estimate stays in
// the average until that peer publishes again.
type Latest struct {
	OnlyFresh bool // omit estimates that were mixed before, which underweights the data of slow peers
	Damped    bool // apply Damp
}

// longPause is the engine.Pauser.PauseAfter of the published recipes. It is well above the stragglers that they are
// designed for.
const longPause = 32

// PauseAfter implements engine.Pauser.
func (Latest) PauseAfter() float64 { return longPause }

// Gather implements engine.MixSet.
func (l Latest) Gather(m *engine.Machine, mix *engine.Mix) {
	block := m.MedianBlock()
	for n, weight := range mix.Candidates() {
		switch {
		case l.OnlyFresh && !n.Fresh():
			mix.Miss(n)
		case l.Damped:
			mix.AddReplica(n, Damp(weight, m.Age(n), block))
		default:
			mix.AddReplica(n, weight)
		}
	}
}

// Damp lowers the weight of an estimate that is older than two blocks: it divides by 1 + (age - 2 block)/block.
func Damp(weight float64, age, block protocol.Duration) float64 {
	if block == 0 || age <= 2*block {
		return weight
	}
	return weight / (1 + float64(age-2*block)/float64(block))
}
