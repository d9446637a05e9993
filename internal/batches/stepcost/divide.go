package stepcost

import (
	"cmp"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/consensus/shard"
)

// Division gives consecutive ranges of an order of the parts to some trainers.
type Division struct {
	Unit     int       // the parts that stay together; if that is 1, the trainers drop padding
	Order    []int     // empty for that of the batch
	Portions []Portion // by trainer
}

// Portion is the work of one trainer. It is zero if there is none.
type Portion struct {
	Count int               // of parts
	Time  protocol.Duration // at which it has its gradient
	Sends protocol.Duration // the time from which it sends that
}

func (p Portion) isEmpty() bool { return p.Count == 0 }

// Compute returns the time of the slowest trainer.
func (d Division) Compute() (longest protocol.Duration) {
	for _, p := range d.Portions {
		longest = max(longest, p.Time)
	}
	return longest
}

// Most returns the parts in the largest portion.
func (d Division) Most() (parts int) {
	for _, p := range d.Portions {
		parts = max(parts, p.Count)
	}
	return parts
}

// include gives an idle peer one unit of the largest portion, if that can spare it. The parts must be equal.
func (d Division) include(b Batch, peers []Peer, idle int) {
	most := d.Most()
	if !d.Portions[idle].isEmpty() || most < 2*d.Unit {
		return
	}
	d.Portions[slices.IndexFunc(d.Portions, func(p Portion) bool { return p.Count == most })].Count -= d.Unit
	d.Portions[idle].Count = d.Unit
	d.retime(b, func(i int) Trainer { return peers[i].Trainer })
}

// retime completes the portions from their counts. They are consecutive ranges of the batch.
func (d Division) retime(b Batch, trainer func(i int) Trainer) (parts int) {
	for i, p := range d.Portions {
		t := trainer(i)
		d.Portions[i] = t.portion(b, t.RangeLoad(b, parts, p.Count))
		parts += p.Count
	}
	return parts
}

// divide returns the division after which the last trainer finishes earliest, as far as a short search finds it.
func divide(b Batch, unit int, trainers []Trainer) Division {
	costs := make([]protocol.Cost, len(trainers))
	for i, t := range trainers {
		costs[i] = t.linearCost(b, unit)
	}
	d := Division{Unit: unit}
	for i, p := range shard.Apportion(b.Parts/unit, costs) {
		d.Portions = append(d.Portions, trainers[i].portion(b, trainers[i].RangeLoad(b, p.First*unit, p.Count*unit)))
	}
	if b.Sizes == nil {
		if steady, ok := steadyDivision(b, unit, trainers); ok && steady.Compute() <= d.Compute().Times(keepMargin) {
			return steady
		}
		return d
	}
	s := newSearch(b, d, trainers)
	for s.budget > 0 && (s.improve(false) || s.improve(true)) {
		s.budget--
	}
	d.Order = slices.Concat(s.portions...)
	for i, rows := range s.portions {
		d.Portions[i] = s.portion(i, rows)
	}
	return d
}

// keepMargin is the factor by which a new division must shorten a step. A loader's workers have collated the next
// batches for the last one, and the noise in the times would otherwise move a row in most steps.
const keepMargin = 1.05

// steadyDivision returns the last division, or equal portions if those are now shorter. Equal trainers would otherwise
// keep for the whole run what the noise in their first times has given them.
func steadyDivision(b Batch, unit int, trainers []Trainer) (_ Division, ok bool) {
	last, ok := lastDivision(b, unit, trainers)
	equal := Division{Unit: unit, Portions: make([]Portion, len(trainers))}
	for i := range trainers {
		equal.Portions[i].Count = (b.Parts/unit + i) / len(trainers) * unit
	}
	equal.retime(b, func(i int) Trainer { return trainers[i] })
	if equal.Compute() < last.Compute() {
		return equal, ok
	}
	return last, ok
}

// lastDivision returns the division of the last step at the present speeds, if that has covered the batch.
func lastDivision(b Batch, unit int, trainers []Trainer) (_ Division, ok bool) {
	d := Division{Unit: unit, Portions: make([]Portion, len(trainers))}
	for i, t := range trainers {
		if t.Had%unit != 0 {
			return d, false
		}
		d.Portions[i].Count = t.Had
	}
	return d, d.retime(b, func(i int) Trainer { return trainers[i] }) == b.Parts
}

// linearCost returns the cost of a portion that is not empty. Its first row already costs a call, which at a slow
// trainer may take longer than the whole batch at another.
func (t Trainer) linearCost(b Batch, unit int) protocol.Cost {
	if unit == b.Parts/t.MicroBatches {
		return t.Cost
	}
	call := t.Work.Times(t.CallShare / float64(t.MicroBatches))
	return protocol.Cost{Fixed: t.Fixed + call, Work: t.Work - call}
}

// search balances portions by their sizes.
type search struct {
	batch    Batch
	unit     int
	trainers []Trainer
	portions [][]int // the rows of a unit are adjacent
	times    []protocol.Duration
	budget   int // of rows whose time it may still compute
}

// searchBudget keeps a search within a few milliseconds.
const searchBudget = 50_000

func newSearch(b Batch, d Division, trainers []Trainer) *search {
	s := &search{batch: b, unit: d.Unit, trainers: trainers, budget: searchBudget}
	rows := Rows(nil, 0, b.Parts)
	b.sort(rows, b.Parts/trainers[0].MicroBatches, d.Unit == 1)
	for i, p := range d.Portions {
		s.portions = append(s.portions, rows[:p.Count])
		s.times = append(s.times, s.portion(i, rows[:p.Count]).Time)
		rows = rows[p.Count:]
	}
	return s
}

func (s *search) portion(trainer int, rows []int) Portion {
	s.budget -= len(rows)
	_, load := s.trainers[trainer].Calls(s.batch, rows, s.unit == 1)
	return s.trainers[trainer].portion(s.batch, load)
}

// improve passes a unit from one trainer to a quicker one, possibly in exchange for another, so that both finish before
// the first did. It reports whether it has found one.
func (s *search) improve(swaps bool) bool {
	byTime := Rows(nil, 0, len(s.times))
	slices.SortStableFunc(byTime, func(i, j int) int { return cmp.Compare(s.times[i], s.times[j]) })
	for rank, from := range slices.Backward(byTime) {
		if slices.ContainsFunc(byTime[:rank], func(to int) bool { return s.pass(from, to, swaps) }) {
			return true
		}
	}
	return false
}

func (s *search) pass(from, to int, swaps bool) bool {
	a, b := s.portions[from], s.portions[to]
	returned, last := 0, 0 // the length and the last place of what comes back
	if swaps {
		returned, last = s.unit, len(b)-s.unit
	}
	for i := len(a) - s.unit; i >= 0; i -= s.unit {
		for j := last; j >= 0 && s.budget > 0; j -= s.unit {
			newA := slices.Concat(a[:i], b[j:j+returned], a[i+s.unit:])
			newB := slices.Concat(b[:j], a[i:i+s.unit], b[j+returned:])
			if timeA, timeB := s.portion(from, newA).Time, s.portion(to, newB).Time; max(timeA, timeB) < s.times[from] {
				s.portions[from], s.portions[to] = newA, newB
				s.times[from], s.times[to] = timeA, timeB
				return true
			}
		}
	}
	return false
}
