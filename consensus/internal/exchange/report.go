package exchange

import (
	"math"
	"slices"

	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

// influenceWindow is the number of exchanges of the whole model with every neighbour over which influence is averaged.
const influenceWindow = 10

// report ends a turn of the given number of tasks with Published and Mixed.
func (m *Machine) report(tasks int) {
	t, count := &m.turn, float64(m.layout.Count)
	// Parts cost far more than exchanges, and the first exchange of a fragment, which only finds its scales, far less.
	if m.budget.unmeasured = tasks; t.copied || t.ownWeight == 0 && m.budget.time == 0 {
		m.budget.unmeasured = 0
	}
	if t.sentBytes > 0 {
		m.emit(protocol.Published{
			Round: m.round, Seq: m.lastSeq, Steps: t.steps, Loss: m.loss, To: 1, MidBlock: !t.afterBlock,
			Codec: "lattice4", Bytes: t.sentBytes,
		})
	}
	mixed := protocol.Mixed{
		Round: m.round, MidBlock: !t.afterBlock, Suspects: t.suspects, Passes: float64(tasks) / count,
		Influence: m.updateInfluence(),
	}
	for _, n := range m.neighbours {
		if n.weight > 0 {
			mixed.Used = append(mixed.Used, protocol.Source{
				Peer: n.name, Round: n.round, Seq: n.steps, Weight: float32(n.weight / count), Fresh: true,
				Staleness: int64(m.round) - int64(n.round),
			})
		}
		n.weight = 0
	}
	if len(m.neighbours) > 0 {
		for _, f := range m.fragments {
			mixed.Distance += float64(f.distance * f.distance)
		}
		mixed.Distance = math.Sqrt(mixed.Distance)
	}
	m.emit(mixed)
	*t = turn{number: t.number, ownInfluence: t.ownInfluence}
}

// updateInfluence returns each neighbour's part in this peer's recent moves. The peer itself counts with what it kept
// per neighbour, so that equal peers have equal influence.
func (m *Machine) updateInfluence() []protocol.Influence {
	t, degree := &m.turn, float64(max(len(m.neighbours), 1))
	exchanges := t.ownWeight
	for _, n := range m.neighbours {
		exchanges += n.weight
	}
	keep := 1 / (1 + exchanges/(influenceWindow*degree*float64(m.layout.Count)))
	t.ownInfluence = max(keep*(t.ownInfluence+t.ownWeight/degree), 1e-9)
	sum, all := t.ownInfluence, make([]protocol.Influence, 0, len(m.neighbours)+1)
	for _, n := range m.neighbours {
		n.influence = float64(keep * n.influence)
		sum += n.influence
	}
	for _, n := range m.neighbours {
		all = append(all, protocol.Influence{Peer: n.name, Value: n.influence / sum})
	}
	at, _ := slices.BinarySearchFunc(m.neighbours, m.config.Self, byName)
	return slices.Insert(all, at, protocol.Influence{Peer: m.config.Self, Value: t.ownInfluence / sum})
}

// updateStragglers emits Straggling for this peer and for each neighbour whose status has changed.
func (m *Machine) updateStragglers() {
	steps := append(make([]protocol.Duration, 0, 16), m.stepTime.Mean)
	for _, n := range m.neighbours {
		steps = append(steps, n.stepTime)
	}
	median := health.MedianStep(steps, m.stepTime.Mean)
	if e, changed := health.CheckStraggler(m.config.Self, m.stepTime.Mean, median, &m.slow); changed {
		m.emit(e)
	}
	for _, n := range m.neighbours {
		if e, changed := health.CheckStraggler(n.name, n.stepTime, median, &n.slow); changed {
			m.emit(e)
		}
	}
}
