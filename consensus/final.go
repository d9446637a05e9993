package consensus

import (
	"maps"
	"slices"

	"github.com/starling-ml/starling/vec"
)

// FinalEstimate returns the message that contributes x to the final average. The driver sends it after Leaving,
// when the machine publishes nothing more.
func (m *Machine) FinalEstimate(x []float32) Estimate {
	return Estimate{
		Epoch: m.view.epoch, Round: m.round, Seq: m.seq + 1, Steps: m.steps, StepTime: m.pace.step, Params: x, Last: true,
	}
}

// FinalAverage returns the mean of own and the final estimates of neighbours, and the number of neighbours in it.
// Peers with the same inputs compute the same bits. Estimates that a mix would reject are left out. Under a robust
// rule the mean is trimmed, and with fewer estimates than the rule needs the result is own.
func (m *Machine) FinalAverage(own []float32, finals map[Peer][]float32) (x []float32, neighbours int) {
	all := map[Peer][]float32{}
	maps.Copy(all, finals)
	all[m.config.Self] = own
	var inputs [][]float32
	for _, peer := range slices.Sorted(maps.Keys(all)) {
		if x := all[peer]; peer == m.config.Self || len(x) == len(own) && vec.Within(x, m.most()) {
			inputs = append(inputs, x)
		}
	}
	if neighbours = len(inputs) - 1; neighbours < max(1, m.options.Least()) {
		return own, 0
	}
	return m.average(inputs), neighbours
}
