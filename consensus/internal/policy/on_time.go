package policy

import "github.com/starling-ml/starling/consensus/internal/engine"

// OnTime is the mix set of cutoff and dbw. Their papers average only the workers that were on time. Here a late
// neighbour keeps a small weight, so that its data stay in the model, and the rest goes to those on time.
type OnTime struct{}

// lateShare is the part of its weight that an estimate keeps after it has been mixed once.
const lateShare = 0.125

// PauseAfter implements engine.Pauser.
func (OnTime) PauseAfter() float64 { return longPause }

// Gather implements engine.MixSet.
func (OnTime) Gather(m *engine.Machine, mix *engine.Mix) {
	sources, weights := make([]*engine.Neighbour, 0, 32), make([]float64, 0, 32)
	block, total := m.MedianBlock(), 1.0
	for n, full := range mix.Candidates() {
		weight := full
		if !n.Fresh() {
			weight = Damp(float64(lateShare*full), m.Age(n), block)
		}
		total -= full - weight
		sources, weights = append(sources, n), append(weights, weight)
	}
	for i, n := range sources {
		mix.AddReplica(n, weights[i]/total)
	}
}

// catchUp moves the estimate towards the neighbours that published more than once during this peer's block. It runs
// before the block's update is added: a late peer that published its old model would undo their progress.
func catchUp(m *engine.Machine) {
	var weights []float32

	var inputs [][]float32
	degree := m.Degree()
	for n := range m.Live() {
		if n.Fresh() && n.Replica.Seq-n.Used > 1 {
			weights = append(weights, float32(m.Settings().Gamma*engine.Metropolis(degree, n.Degree)))
			inputs = append(inputs, n.Compensate(n.Replica.Params))
		}
	}
	if inputs != nil {
		m.SetParams(m.Blend(m.Params(), weights, inputs))
	}
}
