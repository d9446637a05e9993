package storm

import (
	"math"
	"slices"

	"github.com/starling-ml/starling/consensus"
)

// The invariants of a job are:
//
//	endless     every peer ends, unless its own step hangs for ever
//	final       it ends with a model, unless it has had a fault and reports that it has failed
//	silent      it reports whether the agreement is complete
//	split       all peers that report a complete agreement have the same bits
//	incomplete  all peers report a complete agreement, unless a fault lasted until near the end
//	error       a model is as good as one machine's, unless its peer is incomplete, and has either had a fault or has
//	            missed the final average and reports the steps that it lacks
//
// A peer that starts without a checkpoint and never meets another cannot know of the job. It need not agree, and it may
// wait for sim.Config.MinPeers.

// checkProgress detects peers that neither train nor end. The watchdog detects those that train for ever.
func (r *jobRun) checkProgress() {
	const blockSteps = 100 // more than the slowest peer takes in one block
	patience := maxEnding + blockSteps*consensus.Duration(slices.Max(r.steps))
	if r.network.Now() > max(r.lastStep, r.lastAction).Add(patience) && !r.over() {
		r.failf("endless", "peers %v have taken no step since %s and have not ended", r.awaited(), formatTime(r.lastStep))
	}
}

// endedUndisturbed reports whether all faults were over before the last 5 %. A peer that never returns is a lasting
// fault, because the others cannot distinguish it from one that finishes behind a partition.
func (r *jobRun) endedUndisturbed() bool {
	failed := slices.ContainsFunc(r.ended, func(p *jobPeer) bool { return p.failed })
	return r.faultsEnd < r.nearEndAt && !failed
}

func (p *jobPeer) complete() bool { return p.agreed != nil && p.agreed.Complete }

// excused reports whether the peer may have a worse model.
func (p *jobPeer) excused() bool { return (p.faulty || p.short) && !p.complete() }

// checkReports checks what each peer has said about its own end.
func (r *jobRun) checkReports() {
	for _, p := range r.ended {
		switch {
		case p.failed && p.faulty:
		case len(p.model) == 0:
			r.failf("final", "peer %s has ended without a model", p.name)
		case !p.knowsJob:
		case p.agreed == nil:
			r.failf("silent", "peer %s has ended without reporting the agreement", p.name)
		case !p.complete() && r.endedUndisturbed():
			r.failf("incomplete", "peer %s reports an incomplete agreement without a fault near the end", p.name)
		}
	}
}

// checkAgreement compares the models of the peers that report a complete agreement.
func (r *jobRun) checkAgreement() {
	sameBits := func(a, b float32) bool { return math.Float32bits(a) == math.Float32bits(b) }
	var first *jobPeer
	for _, p := range r.ended {
		switch {
		case !p.complete() || !p.knowsJob:
		case first == nil:
			first = p
		case !slices.EqualFunc(first.model, p.model, sameBits):
			r.failf("split", "peers %s and %s report a complete agreement on different models", first.name, p.name)
		}
	}
}

// checkErrors compares the final models with that of one machine.
func (r *jobRun) checkErrors() {
	lone := r.problem.loneError(1)
	limit := r.problem.maxError() / lone
	for _, p := range r.ended {
		ratio := squaredError(p.model) / lone
		if !p.excused() && !(ratio <= limit) {
			r.failf("error", "peer %s has %.3g times the error of one machine, over the limit of %.3g", p.name, ratio, limit)
		}
	}
}
