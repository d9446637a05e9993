package storm

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/testnet/sim"
)

type faultKind string

const (
	faultPause     faultKind = "pause"
	faultKill      faultKind = "kill"    // the peer restarts from its checkpoint
	faultReplace   faultKind = "replace" // the peer is killed, and restarts without a checkpoint
	faultPartition faultKind = "partition"
	faultJoin      faultKind = "join" // the peer is absent until the fault begins
	faultNaN       faultKind = "NaN"  // in one step or, if the fault is permanent, in all further steps
	faultHang      faultKind = "hang" // the step hangs, and the links stay up
	faultLink      faultKind = "link"
)

const (
	// nearEnd is the progress from which a fault may leave the agreement incomplete.
	nearEnd = 0.95
	// permanent is the length of a fault that outlasts any job.
	permanent = 1000 * 3600 * consensus.Second
)

// jobFault is a fault of one peer. It begins at a position of the clock, because the duration of a job is not known.
type jobFault struct {
	kind     faultKind
	vertex   int
	progress float64            // the highest position over the total; 1 is the start of the ending
	delay    consensus.Duration // from that progress to the fault
	length   consensus.Duration
	link     sim.Link // only for faultLink
}

// String describes the fault for a trace.
func (f jobFault) String() string {
	return fmt.Sprintf("(%s of p%d at %.3f + %v for %v)",
		f.kind, f.vertex, f.progress, time.Duration(f.delay), time.Duration(f.length))
}

// jobFaults draws up to two early faults and, for an even seed, one near the end. One peer has none, so that the job
// can finish.
func (d generator) jobFaults(j *job) {
	victims := d.Perm(len(j.config.Peers))[1:]
	for range d.IntN(3) {
		d.jobFault(j, victims, jobFault{progress: 0.7 * d.Float64()})
	}
	if j.config.Seed%2 == 0 {
		lastSteps := jobFault{progress: nearEnd + float64((1-nearEnd)*d.Float64())}
		ending := jobFault{progress: 1, delay: j.latency.Times(pick(d, 1.0, 4, 8) * d.Float64())}
		d.jobFault(j, victims, pick(d, lastSteps, ending))
	}
	slices.SortStableFunc(j.faults, func(a, b jobFault) int { return cmp.Compare(a.progress, b.progress) })
}

// jobFault completes a fault whose start is set, and adds it to the job.
func (d generator) jobFault(j *job, victims []int, f jobFault) {
	kinds := []faultKind{faultPause, faultKill, faultKill, faultReplace, faultPartition, faultLink}
	if f.progress < 1 { // no step begins during the ending
		kinds = append(kinds, faultNaN, faultHang)
	}
	if len(j.faults) == 0 {
		kinds = append(kinds, faultJoin)
	}
	f.kind = pick(d, kinds...)
	f.vertex = pick(d, victims...)
	f.length = d.duration(200*time.Millisecond, 30*time.Second).Core()
	survivable := f.kind == faultKill || f.kind == faultNaN || f.kind == faultHang && !j.waitsForAll()
	if survivable {
		f.length = pick(d, f.length, f.length, permanent)
	}
	vertices := []int{f.vertex}
	switch f.kind {
	case faultJoin:
		f.length = 0
		j.config.Peers[f.vertex].Late = true
	case faultPartition:
		vertices = victims[:1+d.IntN(len(victims))]
	case faultLink:
		modelBits := 32 * float64(j.problem.size)
		slow := sim.Link{Latency: 4 * j.latency, Rate: modelBits * pick(d, 0.5, 2, 10)}
		lossy := sim.Link{Latency: j.latency, Jitter: j.latency / 2, Loss: pick(d, 0.1, 0.3)}
		f.link = pick(d, slow, lossy)
	default:
	}
	for _, vertex := range vertices {
		f.vertex = vertex
		j.faults = append(j.faults, f)
	}
}

// scheduleFaults schedules the faults that are due at the given progress.
func (r *jobRun) scheduleFaults(progress float64) {
	for len(r.faults) > 0 && r.faults[0].progress <= progress {
		f := r.faults[0]
		r.faults = r.faults[1:]
		begin := r.network.Now().Add(f.delay)
		end := begin.Add(f.length)
		r.faultsEnd = max(r.faultsEnd, end)
		r.network.At(begin, func() { r.beginFault(f) })
		if f.length != permanent {
			r.network.At(end, func() { r.endFault(f) })
			r.lastAction = max(r.lastAction, end)
		}
	}
}

func (r *jobRun) beginFault(f jobFault) {
	config := r.config.Peers[f.vertex]
	p := r.peers[config.Name]
	p.faulty = true
	switch f.kind {
	case faultPause:
		r.network.Pause(config.Name)
		if r.timer != nil {
			r.timer.freezes = append(r.timer.freezes, r.network.Now())
		}
	case faultKill, faultReplace:
		r.network.Kill(config.Name)
	case faultPartition:
		r.network.Side(config.Name, 1)
	case faultNaN:
		trainer := config.Trainer.(*descent)
		trainer.nans = max(trainer.nans, 1)
		if f.length == permanent {
			trainer.nans = math.MaxInt
		}
	case faultHang:
		p.hung = p.hung || f.length == permanent
		r.network.Delay(config.Name, f.length)
	case faultLink:
		r.network.SetLink(config.Name, f.link)
	case faultJoin:
	}
}

func (r *jobRun) endFault(f jobFault) {
	config := r.config.Peers[f.vertex]
	switch f.kind {
	case faultPause:
		r.network.Resume(config.Name)
	case faultKill, faultReplace, faultJoin:
		r.restart(config.Name, f.kind == faultReplace)
	case faultPartition:
		r.network.Side(config.Name, 0)
	case faultLink:
		r.network.SetLink(config.Name, config.Link)
	case faultNaN, faultHang:
	}
}

// restart starts a stopped peer. Near the end, only one peer may start without a checkpoint: two that met only each
// other could not know of the job, and would rightly complete another.
func (r *jobRun) restart(name consensus.Peer, fresh bool) {
	if r.network.Machine(name) != nil {
		return
	}
	restored := r.peers[name].saved && !fresh
	if !restored && r.nearEndAt != consensus.Never {
		if r.hasNewcomer {
			return
		}
		r.hasNewcomer = true
	}
	r.peers[name] = &jobPeer{name: name, faulty: true, saved: restored, knowsJob: restored}
	err := r.network.Restart(name, fresh)
	if err != nil {
		r.failf("panic", "%v", err)
	}
}
