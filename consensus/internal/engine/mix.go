package engine

import (
	"iter"
	"math"
	"slices"

	"github.com/starling-ml/starling/consensus/codec"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/topology"
	"github.com/starling-ml/starling/vec"
)

// Mix collects the terms of x += sum_j Weights[j] (Inputs[j] - Base). Its slices are reused by the next mix.
type Mix struct {
	Base    []float32 // an earlier estimate of this peer; nil: x itself
	Weights []float32
	Inputs  [][]float32
	Used    []protocol.Source // describes Inputs
	Missing []protocol.Peer

	machine   *Machine
	positions []float64        // by index in Used
	distances []float64        // from the base to each input
	residuals []codec.Residual // yet to be added to Inputs, if any; see residual.go
}

// Metropolis returns the weight of an edge from the degrees of its ends. Both ends compute the same bits.
func Metropolis(mine, theirs int) float64 { return topology.Weight(mine, max(theirs, 1)) }

// Add adds an estimate of n. The weight is multiplied by Settings.Gamma.
func (x *Mix) Add(n *Neighbour, e *protocol.Estimate, arrived protocol.Time, weight float64) {
	m := x.machine
	w := float32(weight * m.policy.Gamma)
	x.Used = append(x.Used, protocol.Source{
		Peer: n.Name, Round: e.Round, Seq: e.Seq, Weight: w,
		Age: m.now.Sub(arrived), Staleness: int64(m.Round()) - int64(e.Round), Fresh: e.Seq > n.Used,
	})
	x.Weights = append(x.Weights, w)
	x.positions = append(x.positions, e.Position)
	x.addInput(n, e.Params)
	n.Used = max(n.Used, e.Seq)
}

// AddReplica adds the newest estimate of n.
func (x *Mix) AddReplica(n *Neighbour, weight float64) {
	x.Add(n, &n.Replica, n.Arrived, weight)
	if x.Base == nil { // a mix with an earlier base keeps the progress since then
		x.machine.timing.drag.add(x.Used[len(x.Used)-1])
	}
}

// Miss records a live neighbour that has no estimate to mix.
func (x *Mix) Miss(n *Neighbour) { x.Missing = append(x.Missing, n.Name) }

// Candidates iterates over the live neighbours that have a replica and have not paused, with their Metropolis weights.
// It records the other live neighbours as missing, so a mix set uses it once.
func (x *Mix) Candidates() iter.Seq2[*Neighbour, float64] {
	return func(yield func(*Neighbour, float64) bool) {
		degree := x.machine.Degree()
		for n := range x.machine.Live() {
			damaged := n.damaged > 0 && n.damaged == n.Replica.Seq
			if n.Replica.Params == nil || damaged || x.machine.spent(n) {
				x.Miss(n)
			} else if !yield(n, Metropolis(degree, n.Degree)) {
				return
			}
		}
	}
}

// SetWeight changes the weight of input i.
func (x *Mix) SetWeight(i int, weight float32) { x.Weights[i], x.Used[i].Weight = weight, weight }

func (x *Mix) base() []float32 {
	if x.Base != nil {
		return x.Base
	}
	return x.machine.Params()
}

// Compensate corrects parameters of n for the error of the codec; see [codec.Link.Compensate].
func (n *Neighbour) Compensate(params []float32) []float32 { return n.codec.Compensate(params) }

// MixMidBlock mixes without closing the round.
func (m *Machine) MixMidBlock() { m.runMix(true) }

// runMix mixes with the policy's mix set. It emits Mixed even if the set is empty.
func (m *Machine) runMix(midBlock bool) {
	m.timing.drag.advance(m.now)
	x := &m.mix
	x.Base, x.Weights, x.Inputs, x.Used, x.Missing = nil, x.Weights[:0], x.Inputs[:0], x.Used[:0], x.Missing[:0]
	x.residuals = x.residuals[:0]
	x.positions = x.positions[:0]
	m.policy.Mix.Gather(m, x)
	if m.policy.Robust != "" {
		m.policy.Robust.reweigh(x, m.policy.Attackers)
	}
	mixed := protocol.Mixed{
		Round: m.Round(), MidBlock: midBlock, Used: x.Used, Missing: x.Missing,
		Distance: x.measureDistances(), Influence: m.updateInfluence(),
	}
	mixed.Suspects = m.updateSuspects()
	if waited := m.now.Sub(m.round.waitStart); !midBlock && waited > 0 {
		mixed.Waited, mixed.WaitedFor = waited, m.sender
	}
	if len(x.Inputs) > 0 {
		var result []float32
		if m.policy.Robust == Trim {
			result = m.trim(x.base(), x.Weights, x.Inputs, m.policy.Attackers)
		} else {
			result = x.blend()
		}
		if x.Base != nil {
			result = vec.MoveBy(m.Params(), 1, x.Base, result)
		}
		m.MoveTo(Point{result, x.position()})
	}
	m.Emit(mixed)
}

// measureDistances fills in the distances and returns their root mean square.
func (x *Mix) measureDistances() float64 {
	sum := 0.0
	x.distances = x.distances[:0]
	for i := range x.Inputs {
		squared := x.squaredDistance(i)
		sum += squared
		x.distances = append(x.distances, math.Sqrt(squared))
	}
	return math.Sqrt(sum / float64(max(len(x.Inputs), 1)))
}

// Blend returns x + sum_j weights[j] (inputs[j] - x) as a new vector.
func (m *Machine) Blend(x, weights []float32, inputs [][]float32) []float32 {
	dst := make([]float32, len(x))
	m.config.Split(len(dst), func(lo, hi int) { vec.MixRange(dst, x, weights, inputs, vec.Range{Lo: lo, Hi: hi}) })
	return dst
}

// average returns the mean of the inputs. Under a robust rule it is a trimmed mean, or the median of too few inputs.
// It starts from zero, because the rounding error of a diverged estimate could exceed the mean.
func (m *Machine) average(inputs [][]float32) []float32 {
	zero := make([]float32, len(m.Params()))
	equal := func(count int) []float32 { return slices.Repeat([]float32{1 / float32(count)}, len(inputs)) }
	if m.policy.Robust == "" {
		return m.Blend(zero, equal(len(inputs)), inputs)
	}
	b := min(m.policy.Attackers, (len(inputs)-1)/2)
	return m.trim(zero, equal(len(inputs)-2*b), inputs, b)
}
