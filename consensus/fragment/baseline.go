package fragment

import (
	"cmp"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// baseline remembers a fragment as it was after its last exchange, so that a slow peer can tell its own progress and
// enlarge it. A copy would cost a whole model. The baseline is a lattice code instead, which the peer later decodes
// against its current values, and costs an eighth.
type baseline struct {
	groups []baselineGroup // nil: no faster neighbour asks about the fragment
	unused int             // moves since one did
	access uint64          // in which one last did
}

type baselineGroup struct {
	codes [vec.LatticeBytes]byte
	sum   uint32
	scale scale // 0: no codes

	trained float64 // the Task.Trained from which the progress counts
}

// set reports whether any group has codes.
func (a *baseline) set() bool {
	return slices.ContainsFunc(a.groups, func(g baselineGroup) bool { return g.scale != 0 })
}

// progress is the way back from a group's values to its baseline.
type progress struct {
	diff [vec.LatticeBytes]byte
	step float32 // 0: unknown
	next scale   // for the new baseline
}

// maxUnused is the number of moves after which a baseline is dropped.
const maxUnused = 32

// measureProgress fills s.progress for a fragment, or empties it if the fragment needs no baseline.
func (s *runner) measureProgress(t protocol.Task, x []float32) {
	a := &s.baselines[t.Index]
	switch a.unused++; {
	case t.Gain > 1 && a.groups == nil:
		*a = baseline{groups: make([]baselineGroup, groupsIn(len(x)))}
	case t.Gain > 1:
		a.unused = 0
	case a.unused > maxUnused || t.Share == 1 || s.overlaps: // tasks overlap only while no neighbour is faster
		*a = baseline{}
	}
	s.progress = slices.Grow(s.progress[:0], len(a.groups))[:len(a.groups)]
	for g := range a.groups {
		p, c := &s.progress[g], a.groups[g].scale
		if p.step, p.next = 0, 0; c == 0 {
			continue
		}
		stats := s.lattice.Diff(&p.diff, &a.groups[g].codes, s.group(x, g), 1/c.step())
		switch {
		case !c.holds(stats.Peak) || stats.Sum != a.groups[g].sum:
			p.next = scaleFor(grow * grow * c.step())
		case t.Gain > 1 && a.access != s.access: // a second answer in one turn finds no progress
			p.step, p.next = c.step(), c.afterDecoding(stats.Largest)
		default:
			p.step, p.next = c.step(), c
		}
		switch {
		case p.step == 0 || t.Trained == 0:
		case t.Gain > 1 && stats.Largest <= 1: // the gain would mostly enlarge rounding errors
			p.step = 0
		default: // the position of the fragment counts all progress
			s.nearestDiff(&p.diff, &a.groups[g].codes, s.group(x, g), 1/c.step())
		}
	}
}

// gainWithinRoom returns the gain of a task, lowered as far as its Room requires.
func (s *runner) gainWithinRoom(t protocol.Task) float32 {
	if t.Gain <= 1 || t.Room == 0 {
		return t.Gain
	}
	gain := float64(t.Gain)
	for g, a := range s.baselines[t.Index].groups {
		if s.progress[g].step != 0 && t.Trained > a.trained {
			gain = min(gain, 1+t.Room/(t.Trained-a.trained))
		}
	}
	return float32(gain)
}

// withProgress returns group g of x with its progress multiplied by gain. It does not change x.
func (s *runner) withProgress(x []float32, g int, gain float32) *[vec.LatticeValues]float32 {
	group := s.group(x, g)
	if gain == 1 || len(s.progress) == 0 || s.progress[g].step == 0 {
		return group
	}
	s.scratch = *group
	vec.LatticeAdd(&s.scratch, &s.progress[g].diff, (1-gain)*s.progress[g].step)
	return &s.scratch
}

// renewBaseline sets the baseline of a fragment that has moved. Progress that no faster neighbour has taken stays
// measurable.
func (s *runner) renewBaseline(t protocol.Task, x []float32) {
	for g := range s.progress {
		a := &s.baselines[t.Index].groups[g]
		if a.scale = cmp.Or(s.progress[g].next, s.records[g].scale); a.scale == 0 {
			continue
		}
		taken := min(t.Gain, 1)
		if s.records[g].tag == tagSample {
			taken = 0
		}
		if taken == 1 || s.progress[g].step == 0 {
			a.trained = t.Trained
		}
		stats := s.lattice.Encode(&a.codes, s.withProgress(x, g, taken), 1/a.scale.step())
		if a.sum = stats.Sum; !a.scale.holds(stats.Peak) {
			a.scale = 0
		}
	}
	if t.Gain > 1 {
		s.baselines[t.Index].access = s.access
	}
}
