package engine

import (
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// model is this peer's estimate. Its vectors are replaced, never modified.
type model struct {
	params   []float32
	position float64 // of params; see Point
	steps    uint64  // total local steps
	loss     float32 // of the last block
	momentum []float32
}

const (
	// maxCorrection bounds the local steps for which an enlarged update may count. Larger steps are unstable.
	maxCorrection = 8
	// maxBatchScale bounds the factor on a long block with a large batch. The block may already have reached its
	// optimum, and a factor of two overshoots that by the distance covered.
	maxBatchScale = 2
)

// MaxScale returns the largest stable factor on an update of the given number of local steps.
func MaxScale(steps int) float64 { return maxCorrection / float64(max(steps, 1)) }

// Params returns the current estimate, which must not be modified.
func (m *Machine) Params() []float32 { return m.model.params }

// Steps returns the total number of local steps in the estimate.
func (m *Machine) Steps() uint64 { return m.model.steps }

// Loss returns the training loss of the last block.
func (m *Machine) Loss() float32 { return m.model.loss }

// SetParams replaces the estimate and keeps its position. The update of a block in flight is later added to it.
func (m *Machine) SetParams(x []float32) { m.model.params, m.block.moved = x, true }

// Advance adds scale times the block's update to the estimate, corrected for unequal work as the settings require.
func (m *Machine) Advance(done protocol.Trained, scale float32) {
	work := float32(1)
	if m.policy.Normalise {
		work = m.normaliser(done.Steps)
	}
	if m.divider != nil { // every sample counts alike, as in one large batch
		work *= float32(min(m.block.batch, max(maxBatchScale, MaxScale(done.Steps))))
	}
	scale *= work
	m.model.position += float64(float64(scale) * done.Advance)
	if scale == 1 && !m.block.moved {
		m.model.params = done.Params
		return
	}
	m.model.params = vec.MoveBy(m.model.params, scale, m.block.Start, done.Params)
}

// normaliser returns the factor that makes a block count like one with the neighbourhood's median number of steps
// (FedNova, Wang et al. 2020, 2007.07481). Without it, more steps bias the average towards a peer's data.
func (m *Machine) normaliser(steps int) float32 {
	if steps == 0 {
		return 1
	}
	all := []int{steps}
	for n := range m.Live() {
		if n.Replica.Work > 0 {
			all = append(all, n.Replica.Work)
		}
	}
	slices.Sort(all)
	return float32(min(all[len(all)/2], max(steps, maxCorrection))) / float32(steps)
}

// ApplyMomentum adds quasi-global momentum to the estimate, if it is enabled (Lin et al., 2102.04761). That momentum
// averages the displacement of whole rounds, mix included, instead of the local gradient.
func (m *Machine) ApplyMomentum() {
	if m.model.momentum != nil {
		m.SetParams(vec.AddScaled(m.model.params, float32(m.policy.Momentum), m.model.momentum))
	}
}

func (m *Machine) updateMomentum() {
	if m.policy.Momentum == 0 {
		return
	}
	beta := float32(m.policy.Momentum)
	next := vec.Difference(1-beta, m.block.Start, m.model.params)
	if m.model.momentum != nil {
		vec.Combine(next, next, beta, m.model.momentum)
	}
	m.model.momentum = next
}
