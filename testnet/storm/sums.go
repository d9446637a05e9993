package storm

import (
	"context"
	"slices"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/testnet/sim"
	"github.com/starling-ml/starling/topology"
	"github.com/starling-ml/starling/vec"
)

// Sums is Campaign for short jobs whose peers must share every batch. Besides the invariants of any job, they have:
//
//	inexact    a model is that of one machine up to rounding, so it has each part of each batch exactly once
//	stalled    a freeze of other peers lengthens a step by at most two steps and 0.5 s, if there is no other fault
//	unnoticed  a peer with wrong gradients changes the sums for at most 20 steps, if the budget of the audits allows that
func Sums(ctx context.Context, first, count uint64, report func(Outcome)) error {
	return campaign(ctx, jobTrial(drawAllSums).repeated, first, count, report)
}

// drawSums is drawJob for peers that share every batch.
func drawSums(root uint64) (*job, error) {
	d := generator{seed.Stream(root, "sums")}
	j := &job{
		graph:   "full",
		problem: quadratic{size: pick(d, 1, 1, 3) * fragmentValues, total: pick(d, 40, 60, 120), noise: 1, exact: true},
		latency: d.duration(time.Millisecond, 50*time.Millisecond).Core(),
	}
	if root%23 == 0 { // enough for several peers to sum a slice
		j.problem.size = 33 * fragmentValues
	}
	if j.problem.micro = pick(d, 1, 2, 4, 7, 16); j.problem.micro <= 2 {
		j.problem.rows = 16
	}
	j.config = sim.Config{
		Options: consensus.Options{Recipe: pick(d, "auto", "trickle"), Compress: true, Batches: consensus.SharedBatches},
		Seed:    root, Clock: true, Silence: failureTimeout, SaveEvery: pick(d, consensus.Second, 10*consensus.Second),
		Params: j.problem.initial(seed.Stream(root, "weights")), Tensors: []vec.Range{{Hi: j.problem.size}},
	}
	d.jobPeers(j)
	for i := range j.config.Peers {
		j.config.Peers[i].Params = nil
	}
	d.jobFaults(j)
	for i := range j.faults { // in any phase of a step
		j.faults[i].delay += (consensus.Duration(slices.Min(j.steps)) + 4*j.latency).Times(d.Float64())
	}
	j.config.MinPeers = j.founders()
	var err error
	j.config.Graph, err = topology.Generate(topology.Spec{Graph: j.graph, N: len(j.config.Peers)})
	return j, err
}

// checkExact compares the final models with that of one machine.
func (r *jobRun) checkExact() {
	const rounding = 5e-6 // one part of the last batch moves a parameter three times as far
	lone, trainer := vec.Clone(r.config.Params), newDescent(r.problem, nil)
	for step := range r.problem.total {
		trainer.Follow(float64(step), 1)
		_, _ = trainer.Step(lone) // it cannot fail
	}
	for _, p := range r.ended {
		if p.excused() || len(p.model) == 0 {
			continue
		}
		if gap := vec.Peak(vec.Difference(1, lone, p.model)); !(gap <= rounding) {
			r.failf("inexact", "a parameter of peer %s is %.3g from that of one machine", p.name, gap)
		}
	}
}
