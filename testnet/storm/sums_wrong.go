package storm

// This file lets one of the peers that share batches compute wrong gradients, and bounds the steps that it spoils.

import (
	"math"
	"math/rand/v2"
	"slices"

	"github.com/starling-ml/starling/internal/batches/audit"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/vec"
)

const (
	// The job of every wrongEvery-th seed has a wrong peer and no other fault, if the others can outvote that one.
	wrongEvery = 7
	// A sum is spoiled if it is further than spoiledFrom of its length from the right one.
	spoiledFrom = 0.1
	// maxSpoiled bounds the steps from the first spoiled sum to the last.
	maxSpoiled = 20
	// auditBudget is the number of parts that a peer must train before it may repeat one.
	auditBudget = 50
)

// miscalculation is the fault of a peer's trainer.
type miscalculation struct {
	from   int     // the first step
	factor float32 // on its gradient
	noise  float64 // that it adds, relative to the size of the gradient's values
	random *rand.Rand
}

// apply makes a gradient wrong. m may be nil.
func (m *miscalculation) apply(gradient []float32, step int) {
	if m == nil || step < m.from {
		return
	}
	magnitude := m.noise * audit.Length(gradient) / math.Sqrt(float64(len(gradient)))
	copy(gradient, vec.Scaled(m.factor, gradient))
	addNoise(gradient, magnitude, m.random)
}

// drawAllSums is drawFrozenSums, or a job with a wrong peer.
func drawAllSums(root uint64) (*job, error) {
	j, err := drawSums(root)
	if err != nil || root%wrongEvery != 0 || len(j.config.Peers) < 3 {
		return drawFrozenSums(root)
	}
	d := generator{seed.Stream(root, "wrong")}
	j.faults = nil
	j.spoiled = &audit.Span{}
	for i := range j.config.Peers {
		j.config.Peers[i].Late = false
		j.config.Peers[i].Trainer.(*descent).spoiled = j.spoiled
	}
	j.config.MinPeers = j.founders()
	m := &miscalculation{from: d.IntN(j.problem.total / 2), factor: 1, random: seed.Stream(root, "wrong", "noise")}
	if d.chance(0.5) {
		m.factor = pick[float32](d, -1, 0, 0.5, 1.5, 3, 65536)
	} else {
		m.noise = pick(d, 0.3, 0.5, 1, 3, 100)
	}
	j.config.Peers[d.IntN(len(j.config.Peers))].Trainer.(*descent).wrong = m
	return j, nil
}

// noteSum compares the sum that a trainer is about to apply with the gradient of its whole batch.
func (d *descent) noteSum(x, sum []float32) {
	if d.spoiled == nil {
		return
	}
	right, gradient, parts := newDescent(d.quadratic, nil), make([]float32, len(x)), max(d.micro, d.rows)
	right.step = d.step
	right.Take(0, parts, parts)
	right.Gradient(x, gradient)
	if vec.Distance(sum, gradient) > spoiledFrom*audit.Length(gradient) {
		step := uint64(d.step) + 1
		*d.spoiled = d.spoiled.Union(audit.Span{First: step, Last: step})
	}
}

// checkSpoiled replaces checkExact. If a portion is only a part or two, the budget of the audits allows none within
// maxSpoiled steps. The run may then have to pay for one that it has borrowed, and save up for the next.
func (r *jobRun) checkSpoiled() {
	steps, parts := slices.Sorted(slices.Values(r.steps)), float64(max(r.problem.micro, r.problem.rows))
	if float64(steps[1])/parts > float64(steps[0]) { // one peer trains each batch, and no other has time for an audit
		return
	}
	var speed float64 // of all peers, in units of the slowest
	for _, step := range steps {
		speed += float64(steps[len(steps)-1]) / float64(step)
	}
	limit := max(maxSpoiled, 2*auditBudget/max(parts/speed, 1))
	if float64(r.spoiled.Last-r.spoiled.First+1) > limit {
		r.failf("unnoticed", "a wrong peer has spoiled the sums from step %d to %d, and the limit is %.0f steps",
			r.spoiled.First, r.spoiled.Last, limit)
	}
}
