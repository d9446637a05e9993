package job

import (
	"cmp"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
)

// Status describes the run as one peer sees it.
type Status struct {
	Position float64 // the run's clock, in steps of the script as written
	Total    uint64  // at which the run ends; 0: unknown
	Follows  bool    // this peer's trainer follows the clock
	Steps    uint64  // that this peer has trained itself, also before a restart

	Gain     float64 // factor on the learning rate, at least 1
	Peers    float64 // combined speed of the training peers, in units of the fastest
	Interval float64 // steps of the fastest peer between two exchanges of the whole model; 0: there was none
	Averaged bool    // the model has been averaged with a neighbour's, also before a restart

	// Speedup is the time that the fastest peer alone would have needed for the steps that this peer has witnessed,
	// over the time that they took, and at last also that of the ending. It is 0 until it is measured.
	Speedup   float64
	Remaining protocol.Duration // estimated; 0: unknown

	Holds    Holds
	Coverage protocol.Coverage

	Neighbours []NeighbourStatus // sorted by name; includes those that have finished
}

// NeighbourStatus is what a neighbour last reported.
type NeighbourStatus struct {
	Peer     protocol.Peer
	Steps    uint64 // as Status.Steps
	Total    uint64
	Finished bool // it has reached its total
}

// Done reports whether the clock has reached the total.
func (s Status) Done() bool { return s.Total > 0 && s.Position >= float64(s.Total) }

// Status returns the current status.
func (j *Job) Status() Status {
	s := Status{
		Position: j.position, Total: j.Total(), Follows: j.course.Follows, Steps: j.steps,
		Gain: max(j.block.Gain, 1), Peers: j.peers(), Interval: j.interval(), Averaged: j.averaged,
		Neighbours: slices.Clone(j.finished), Holds: j.holds, Coverage: j.coverage,
	}
	if j.elapsed > 0 {
		s.Speedup = min(j.alone, j.capacity) / j.elapsed
	}
	if left := float64(s.Total) - s.Position; left > 0 && j.moved.value > 0 {
		s.Remaining = protocol.Second.Times(min(left*j.took.value/j.moved.value, maxRemaining))
	}
	for _, n := range j.neighbours {
		s.Neighbours = append(s.Neighbours, n.status())
	}
	slices.SortFunc(s.Neighbours, func(a, b NeighbourStatus) int { return cmp.Compare(a.Peer, b.Peer) })
	return s
}

// maxRemaining bounds Status.Remaining, in seconds.
const maxRemaining = 1e9

func (n *neighbour) status() NeighbourStatus {
	p := &n.report
	return NeighbourStatus{Peer: n.name, Steps: p.Steps, Total: p.Total, Finished: p.Stage >= protocol.StageAveraging}
}
