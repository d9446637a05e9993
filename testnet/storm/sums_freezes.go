package storm

// This file freezes peers that share batches, and bounds the time that the others lose.

import (
	"cmp"
	"slices"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/seed"
)

// The job of every timedEvery-th seed has equal peers and no faults but freezes, so that its steps have a known time.
const timedEvery = 3

// stepTimer follows the steps of a peer that never freezes.
type stepTimer struct {
	peer    consensus.Peer
	step    consensus.Duration // the longest one without a fault
	last    consensus.Time     // of its last step; 0 before the first
	freezes []consensus.Time   // the beginnings of those since then
}

// drawFrozenSums is drawSums with up to three freezes, each of one or several peers.
func drawFrozenSums(root uint64) (*job, error) {
	j, err := drawSums(root)
	if err != nil {
		return nil, err
	}
	d := generator{seed.Stream(root, "freezes")}
	victims := d.Perm(len(j.config.Peers))
	isHealthy := func(vertex int) bool {
		return !slices.ContainsFunc(j.faults, func(f jobFault) bool { return f.vertex == vertex })
	}
	healthy := slices.IndexFunc(victims, isHealthy)
	if root%timedEvery == 0 {
		j.timeSteps(j.config.Peers[victims[healthy]].Name)
	}
	victims = slices.Delete(victims, healthy, healthy+1)
	for range 1 + d.IntN(3) {
		f := jobFault{
			kind: faultPause, progress: 0.1 + float64(0.7*d.Float64()),
			delay:  (consensus.Duration(slices.Min(j.steps)) + 4*j.latency).Times(d.Float64()),
			length: d.duration(100*time.Millisecond, 8*time.Second).Core(),
		}
		for _, i := range d.Perm(len(victims))[:pick(d, 1, 1, 1+d.IntN(len(victims)))] {
			f.vertex = victims[i]
			j.faults = append(j.faults, f)
		}
	}
	slices.SortStableFunc(j.faults, func(a, b jobFault) int { return cmp.Compare(a.progress, b.progress) })
	return j, nil
}

// timeSteps removes all that would make the steps of a peer vary.
func (j *job) timeSteps(peer consensus.Peer) {
	step := consensus.Duration(slices.Min(j.steps))
	for i := range j.config.Peers {
		p := &j.config.Peers[i]
		p.Pace = func() consensus.Duration { return step }
		p.Late = false
		j.steps[i] = time.Duration(step)
	}
	j.faults = nil
	j.config.MinPeers = j.founders()
	// The peer may have to train the whole batch. The plan, the gradients, the sums and the checksum each cross a link.
	j.timer = &stepTimer{peer: peer, step: step + 4*j.latency}
}

// checkStepTime runs after each step of a peer.
func (r *jobRun) checkStepTime(peer consensus.Peer, at consensus.Time) {
	t := r.timer
	if t == nil || peer != t.peer {
		return
	}
	// A step may suffer from several freezes, or from one that began before it.
	freezes := max(len(slices.Compact(t.freezes)), 1)
	limit := t.step + consensus.Duration(freezes)*(2*t.step+consensus.Second/2)
	if took := at.Sub(t.last); t.last > 0 && took > limit {
		r.failf("stalled", "a step of peer %s took %v, over the limit of %v", peer, time.Duration(took), time.Duration(limit))
	}
	t.last, t.freezes = at, nil
}
