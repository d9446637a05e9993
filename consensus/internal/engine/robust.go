package engine

import (
	"cmp"
	"slices"

	"github.com/starling-ml/starling/vec"
)

// Robust names an aggregation rule that tolerates b Byzantine neighbours.
type Robust string

// Robust rules; package recipe describes them.
const (
	Clip Robust = "clip"
	Trim Robust = "trim"
	NNA  Robust = "nna"
)

// MinInputs returns the number of estimates below which the rule mixes nothing, or 0 for the empty rule.
func (r Robust) MinInputs(b int) int {
	if r == "" {
		return 0
	}
	return 2*b + 1
}

// MinInputs returns the number of estimates that the configured robust rule needs.
func (m *Machine) MinInputs() int { return m.policy.Robust.MinInputs(m.policy.Attackers) }

// reweigh lowers the weights of distant inputs; the removed weight stays with this peer. Inputs without weight are
// then dropped, but remain in Used.
func (r Robust) reweigh(x *Mix, b int) {
	count := len(x.Inputs)
	switch {
	case count < r.MinInputs(b):
		for i := range count {
			x.SetWeight(i, 0)
		}
	case r == Trim: // acts on each parameter later; Used reports the average effect
		for i := range count {
			x.Used[i].Weight *= float32(count-2*b) / float32(count)
		}
	case r == NNA:
		order, _ := x.byDistance()
		for _, i := range order[count-b:] {
			x.SetWeight(i, 0)
		}
	case r == Clip:
		order, distances := x.byDistance()
		radius := distances[order[count-1-2*b]]
		for i, d := range distances {
			if d > radius {
				x.SetWeight(i, float32(float64(x.Weights[i])*(radius/d)))
			}
		}
	}
	kept := 0
	for i, w := range x.Weights {
		if w > 0 {
			x.Weights[kept], x.Inputs[kept] = w, x.Inputs[i]
			kept++
		}
	}
	clear(x.Inputs[kept:])
	x.Weights, x.Inputs = x.Weights[:kept], x.Inputs[:kept]
}

// byDistance returns the indices of the inputs, nearest first, and their distances by index. The distances are exact,
// because an attacker could hide in the parameters that a sample omits.
func (x *Mix) byDistance() (order []int, distances []float64) {
	order, distances = make([]int, len(x.Inputs)), make([]float64, len(x.Inputs))
	for i, input := range x.Inputs {
		order[i], distances[i] = i, vec.Distance(x.base(), input)
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(distances[a], distances[b]) })
	return order, distances
}

// trim is Blend without the b largest and the b smallest values of each parameter.
func (m *Machine) trim(x, weights []float32, inputs [][]float32, b int) []float32 {
	dst := make([]float32, len(x))
	m.config.Split(len(dst), func(lo, hi int) { trimming{x, weights, inputs, b}.mix(dst, lo, hi) })
	return dst
}

type trimming struct {
	x       []float32
	weights []float32
	inputs  [][]float32
	b       int
}

// mix computes dst[lo:hi]. An insertion sort keeps ties in peer order.
func (t trimming) mix(dst []float32, lo, hi int) {
	values, weights := make([]float32, len(t.inputs)), make([]float32, len(t.inputs))
	for i := lo; i < hi; i++ {
		for j, input := range t.inputs {
			v, at := input[i], j
			for ; at > 0 && values[at-1] > v; at-- {
				values[at], weights[at] = values[at-1], weights[at-1]
			}
			values[at], weights[at] = v, t.weights[j]
		}
		sum := t.x[i]
		for j := t.b; j < len(values)-t.b; j++ {
			sum += float32(weights[j] * (values[j] - t.x[i]))
		}
		dst[i] = sum
	}
}
