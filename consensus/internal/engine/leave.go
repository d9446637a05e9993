package engine

import (
	"maps"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// handleLeaving stops the peer. A last estimate carries whatever its recipe conserves.
func (m *Machine) handleLeaving() {
	if m.phase == training {
		m.Emit(protocol.CancelTrain{Block: m.block.Number})
	}
	m.phase = stopped
	if c, ok := m.policy.Rule.(Conserver); ok && m.Degree() > 0 {
		c.HandOver(m)
		m.Publish(0, false)
	}
}

// FinalEstimate implements consensus.Machine.FinalEstimate.
func (m *Machine) FinalEstimate(x []float32) protocol.Estimate {
	return protocol.Estimate{
		Epoch: m.Epoch(), Round: m.Round(), Seq: m.Seq() + 1, Steps: m.Steps(), StepTime: m.timing.Step,
		Params: x, Last: true, Position: m.Position(),
	}
}

// FinalAverage implements consensus.Machine.FinalAverage.
func (m *Machine) FinalAverage(own []float32, finals map[protocol.Peer][]float32) (x []float32, neighbours int) {
	all := map[protocol.Peer][]float32{}
	maps.Copy(all, finals)
	all[m.Self()] = own
	var inputs [][]float32
	var peers []protocol.Peer
	for _, peer := range slices.Sorted(maps.Keys(all)) {
		if x := all[peer]; peer == m.Self() || m.Admits(x) {
			inputs, peers = append(inputs, x), append(peers, peer)
		}
	}
	neighbours = len(inputs) - 1
	if neighbours < max(1, m.MinInputs()) {
		return own, 0
	}
	if m.coder != nil && !slices.ContainsFunc(inputs, func(x []float32) bool { return !slices.Equal(x, own) }) {
		return own, neighbours // rounding would depend on their number
	}
	if m.Samples() == nil {
		return m.average(inputs), neighbours
	}
	total, weights := 0.0, make([]float32, len(peers))
	for _, peer := range peers {
		total += m.Samples().Of(peer)
	}
	for i, peer := range peers {
		weights[i] = float32(m.Samples().Of(peer) / total)
	}
	return m.Blend(make([]float32, len(own)), weights, inputs), neighbours
}

// Admits reports whether FinalAverage would use a neighbour's estimate.
func (m *Machine) Admits(x []float32) bool {
	return len(x) == len(m.Params()) && vec.Within(x, m.paramLimit())
}
