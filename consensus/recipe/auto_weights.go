package recipe

import (
	"math"

	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/internal/policy"
	"github.com/starling-ml/starling/consensus/protocol"
)

// The constants were chosen by simulation; docs/internals/ARCHITECTURE.md has the alternatives.
const (
	// stepNoise is the relative difference between two single step times that counts as noise. Equally fast peers
	// must not enlarge their updates: their learning rate may be tuned to the limit of stability.
	stepNoise = 0.3
	// maxGain bounds how many times over a slow peer adds its update.
	maxGain = 8
	// maxSlowShare bounds the total weight of slow peers in a mix.
	maxSlowShare = 0.6
	// skewRatio is the ratio of the slow peers' training loss to the fast peers' from which the data count as skewed.
	skewRatio = 1.5
	// lossWindow is the number of publishes over which a training loss is averaged.
	lossWindow = 20
)

// balance decides how much fast and slow peers count under recipe auto.
type balance protocol.BalanceState

// staleBudget bounds the sum of weight times gain over the slow peers in a mix of n peers. At 1, their stale
// gradients together move the model as far as one step of a peer that trains alone. A larger mix averages out more
// noise and tolerates more.
func staleBudget(n int) float64 { return min(0.3*float64(n), 1.5) }

// noiseRatio is the ratio of two measured step times that noise can explain. It shrinks as blocks are measured.
func noiseRatio(m *engine.Machine) float64 {
	return 1 + stepNoise/math.Sqrt(float64(max(m.Timing().Samples, 1)))
}

// slowFrom is the ratio of measured step times from which a peer counts as slow.
func slowFrom(m *engine.Machine) float64 { return max(health.SlowRatio, noiseRatio(m)) }

// smoothLoss adds a training loss to a moving average. A negative loss has no meaningful ratio and resets it.
func smoothLoss(mean float64, loss float32) float64 {
	switch {
	case !(loss >= 0 && loss <= math.MaxFloat32):
		return 0
	case mean == 0:
		return float64(loss)
	}
	return mean + (float64(loss)-mean)/lossWindow
}

// autoLink is what auto keeps about a neighbour while its link is up.
type autoLink struct {
	loss    float64
	cycles  cycles
	reports slowReports
}

// lossOf returns the moving average of a neighbour's training loss; 0: it reports none.
func lossOf(n *engine.Neighbour) *float64 { return &engine.PerLink[autoLink](n).loss }

// usesMedian reports whether n runs auto with equal weights at the median step time, as earlier agents and those with
// a robust rule do. It would not scale down this peer's enlarged updates, so this peer follows its rule.
func usesMedian(n *engine.Neighbour) bool { return n.Replica.StepTime > 0 && n.Replica.Weight == 0 }

// fastestStep returns the shortest step time of this peer and its live neighbours, or 0 if none is known. A silent
// neighbour counts as slower by the factor that damps its weight, because it no longer averages enlarged updates.
func fastestStep(m *engine.Machine, beat protocol.Duration) protocol.Duration {
	step := m.Timing().Step
	for n := range m.Active() {
		aged := float64(n.StepTime) / policy.Damp(1, m.Age(n), beat)
		step = engine.Shorter(step, protocol.Duration(min(aged, float64(health.MaxStepTime))))
	}
	return step
}

// reference returns the step time at which the model advances, or 0 if none is known. It is that of the fastest
// peer until the slow peers' training loss stays above that of the fast ones. The model then fits their data less
// well, and the reference grows with the ratio, up to the mean step time: fast peers scale their updates down, and
// slow peers gain weight.
func (b *balance) reference(m *engine.Machine, beat protocol.Duration) float64 {
	if m.Any(usesMedian) {
		return float64(m.MedianStep())
	}
	fastest := float64(fastestStep(m, beat))
	var fast, slow, steps runningMean
	count := func(step protocol.Duration, loss float64) {
		if step == 0 || loss <= 0 {
			return
		}
		steps.add(float64(step))
		if float64(step) < slowFrom(m)*fastest {
			fast.add(loss)
		} else {
			slow.add(loss)
		}
	}
	count(m.Timing().Step, b.Loss)
	for n := range m.Active() {
		loss := *lossOf(n)
		if float64(n.StepTime) >= slowFrom(m)*fastest {
			loss = currentLoss(n, b.Loss)
		}
		count(n.StepTime, loss)
	}
	if fast.count == 0 || slow.count == 0 {
		return fastest
	}
	return max(fastest, min(fastest*slow.value()/fast.value()/skewRatio, steps.value()))
}

type runningMean struct{ sum, count float64 }

func (r *runningMean) add(x float64)  { r.sum, r.count = r.sum+x, r.count+1 }
func (r *runningMean) value() float64 { return r.sum / r.count }

// gain returns the factor on this peer's update. It makes up for a longer step than the reference, and
// for mixing with estimates that trail, so that the model advances as fast as it would on the fastest peer alone.
func (b *balance) gain(m *engine.Machine, beat protocol.Duration) float64 {
	if m.Timing().Step == 0 || m.Degree() == 0 {
		return 1
	}
	ratio := min(float64(m.Timing().Step)/b.reference(m, beat), maxGain)
	if ratio > 1 && ratio < noiseRatio(m) {
		ratio = 1
	}
	return ratio * (1 + b.Lag)
}

// stableGain bounds the gain on a block that is added in the given number of pieces. On a slow link the beat is long,
// and a slow peer adds many steps in one piece. They may have come near their optimum, which more than twice the
// update would overshoot by more than the distance covered.
func (b *balance) stableGain(steps, pieces int) float64 {
	return float64(max(pieces, 1)) * max(2, engine.MaxScale(steps)) * (1 + b.Lag)
}

// term is one peer in a mix.
type term struct {
	weight   float64
	slowness float64 // step time over the reference; exactly 1 for a peer that is not slow
}

func slownessOf(m *engine.Machine, step protocol.Duration, reference float64) float64 {
	switch {
	case reference == 0:
		return 1
	case step == 0: // still in its first block
		return maxGain
	case float64(step) < slowFrom(m)*reference:
		return 1
	}
	return float64(step) / reference
}

// boundStaleness moves weight from the slow peers to the fast ones, as far as staleBudget and maxSlowShare require.
// Weights sum to 1 before and after.
func boundStaleness(terms []term) {
	var fast, slow, stale float64
	for _, t := range terms {
		if t.slowness == 1 {
			fast += t.weight
		} else {
			slow += t.weight
			stale += float64(t.weight * min(t.slowness, maxGain))
		}
	}
	if fast == 0 || slow == 0 {
		return
	}
	keep := min(1, staleBudget(len(terms))/stale, maxSlowShare/slow)
	for i, t := range terms {
		if t.slowness == 1 {
			terms[i].weight *= 1 + slow*(1-keep)/fast
		} else {
			terms[i].weight *= keep
		}
	}
}

// lagOf returns the fraction by which updates must grow to make up for slow peers, whose estimates are about a beat
// old and stand still once their pieces are used up. Several fast peers need less, because they average out noise.
func lagOf(terms []term) float64 {
	var lag, fast float64
	for _, t := range terms {
		lag += float64(t.weight * (1 - 1/t.slowness + max(0, 1-maxGain/t.slowness)))
		if t.slowness == 1 {
			fast++
		}
	}
	return lag / math.Sqrt(max(fast, 1))
}
