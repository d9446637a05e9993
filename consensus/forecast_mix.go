package consensus

// onTime is the mix set of cutoff and dbw. Their papers average only the workers that were on time. Here a late
// neighbour keeps a small weight, so that its data stay in the model, and the rest goes to those on time.
type onTime struct{}

// lateShare is the part of its weight that an estimate keeps after it has been mixed once.
const lateShare = 0.125

func (onTime) gather(m *Machine) {
	degree, median := m.view.live(), m.medianBlock()
	weight := func(n *neighbour) float64 {
		w := metropolis(degree, n.degree)
		if n.fresh() {
			return w
		}
		return damp(float64(lateShare*w), Duration(m.now-n.replica.arrived), median)
	}
	total := 1.0
	for _, n := range m.view.neighbours {
		if n.live && n.replica.Params != nil {
			total -= metropolis(degree, n.degree) - weight(n)
		}
	}
	for _, n := range m.view.neighbours {
		switch {
		case !n.live:
		case n.replica.Params == nil:
			m.miss(n)
		default:
			m.take(n, &n.replica.Estimate, n.replica.arrived, weight(n)/total)
		}
	}
}

// catchUp moves the estimate towards the neighbours that published more than once during this peer's block. It runs
// before the block's update is added: a late peer that published its old model would undo their progress.
func (onTime) catchUp(m *Machine) {
	var weights []float32
	var inputs [][]float32
	degree := m.view.live()
	for _, n := range m.view.neighbours {
		if n.live && n.fresh() && n.replica.Seq-n.used > 1 {
			weights = append(weights, float32(m.gamma()*metropolis(degree, n.degree)))
			inputs = append(inputs, n.track.Compensate(n.replica.Params))
		}
	}
	if inputs != nil {
		m.x, m.block.moved = m.blend(m.x, weights, inputs), true
	}
}
