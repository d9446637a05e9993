package summing

// This file gives out the parts of a batch.

import (
	"cmp"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/consensus/shard"
	"github.com/starling-ml/starling/internal/batches/stepcost"
)

// untimedWork stands for the time of a batch until a trainer has measured it. It decides only the first code, and is
// about that of a typical fine-tune.
const untimedWork = 10 * protocol.Second

// forcedCallShare bounds the call share of peers that share a single micro-batch from their first step on. If rows
// saved no time, the noise in their speeds would otherwise give all to one peer, and the other would fall behind.
const forcedCallShare = 0.5

// trainersOf returns the speeds of some peers, and whether any has timed a task. The others count as the slowest.
func (m *Machine) trainersOf(peers []*link) (trainers []stepcost.Trainer, isTimed bool) {
	var slowest protocol.Duration
	for _, l := range peers {
		slowest = max(slowest, l.Cost.Work)
	}
	for _, l := range peers {
		t := l.trainer()
		t.Work = cmp.Or(t.Work, slowest, untimedWork)
		if (m.config.Forced || l.Offer.timesWhole()) && t.MicroBatches == 1 {
			t = withBoundedCalls(t, max(m.lastFraction(l), 1/float64(len(peers))))
		}
		if l.At != m.self.Head && l.isBackup() { // it must first finish a task that the last sum has not needed
			t.Fixed += t.Work.Times(float64(l.Doing.Count) / float64(l.Offer.Parts()))
		}
		trainers = append(trainers, t)
	}
	return trainers, slowest > 0
}

// withBoundedCalls applies forcedCallShare to a trainer, and keeps the time of one fraction of the batch. Its Work
// follows from its tasks and its call share, so a lower share alone would make those tasks look shorter than they were.
func withBoundedCalls(t stepcost.Trainer, fraction float64) stepcost.Trainer {
	if t.CallShare > forcedCallShare {
		shareWith := func(callShare float64) float64 { return callShare + float64((1-callShare)*fraction) }
		t.Work = t.Work.Times(shareWith(t.CallShare) / shareWith(forcedCallShare))
		t.CallShare = forcedCallShare
	}
	return t
}

// lastFraction returns the share of the last batch that a peer has trained.
func (m *Machine) lastFraction(l *link) float64 {
	if m.self.Last == nil {
		return 0
	}
	return min(float64(m.self.Last.Plan.partsOf(l.id))/float64(max(l.Offer.Parts(), 1)), 1)
}

// nextBatch returns the batch of the next sum, and reports whether the leader knows enough to divide it.
func (m *Machine) nextBatch(members []*link) (_ stepcost.Batch, known bool) {
	b := stepcost.Batch{Parts: m.self.Offer.Parts()}
	if i := slices.IndexFunc(members, m.hasBegun); i >= 0 {
		b = m.batchOf(members[i])
	} else if m.self.Sizes != nil {
		return b, false
	}
	// A peer sends its fillers only once its trainer has begun, which may be long after the leader's.
	return b, m.self.Last != nil || !m.awaitsRates(members) || m.passed(m.round.agenda.joinedAt.Add(patience))
}

// divide makes the first division of a round, and chooses its code.
func (m *Machine) divide(b stepcost.Batch, takers, members []*link) {
	if m.self.Offer.MicroBatches > 1 { // or else a peer keeps its rows, which its loader's workers collate ahead
		first := int(m.self.Head.Step % uint64(len(takers))) // so that each script sees every index of a micro-batch
		takers = slices.Concat(takers[first:], takers[:first])
	}
	step := stepcost.Step{Batch: b, Layout: m.nextLayout(members), Gradient: m.self.Offer.Shape, MinBits: m.minBits()}
	trainers, isTimed := m.trainersOf(takers)
	for i, l := range takers {
		if m.self.Last != nil && m.self.Offer.MicroBatches == 1 {
			trainers[i].Had = m.self.Last.Plan.partsOf(l.id)
		}
		up, down := m.ratesOf(l)
		hasRows := l.Offer.Ahead > 0 || l.Offer.Keeps
		step.Peers = append(step.Peers, stepcost.Peer{Trainer: trainers[i], Up: up, Down: down, HasRows: hasRows})
	}
	needsSum := func(l *link) bool { return l.Phase != Absent && !l.silent && !slices.Contains(takers, l) }
	busy := filter(m.group, needsSum)
	for _, l := range busy {
		up, down := m.ratesOf(l)
		step.Peers = append(step.Peers, stepcost.Peer{Up: up, Down: down, Busy: true})
	}
	if m.self.Last == nil && m.awaitsRates(members) {
		for i := range step.Peers {
			step.Peers[i].Up = cmp.Or(step.Peers[i].Up, unmeasuredRate)
		}
	}
	a, c := m.round.agenda, step.Choose()
	if a.wasHeld { // the wait does not show how long a step takes
		m.round.opened = m.now
	}
	a.unit = c.Unit
	a.order = c.Order
	a.bits = c.Bits
	if isTimed {
		a.expected = c.Compute()
	}
	workers := filter(takers, func(l *link) bool { return c.Portions[slices.Index(takers, l)].Count > 0 })
	a.audit = m.scopeFor(workers, takers)
	if a.audit != NoAudit && m.self.Offer.Audits == TrainsWhole {
		m.assignWhole(workers)
		return
	}
	next := 0
	for i, l := range takers {
		count := c.Portions[i].Count
		m.assign(l, Range{First: next, Count: count})
		next += count
		switch {
		case count > 0 && !c.Sums[i]:
			a.exempt = append(a.exempt, l.id)
		case count == 0 && c.Sums[i]:
			a.helpers = append(a.helpers, l.id)
		}
	}
	if m.self.Offer.MicroBatches == 1 && m.self.Offer.Repeats {
		a.cuts = nil
		for _, t := range a.tasks {
			a.cuts = append(a.cuts, t.Task)
		}
	}
	for i, l := range busy {
		if c.Sums[len(takers)+i] {
			a.helpers = append(a.helpers, l.id)
		}
	}
}

// assignWhole gives the whole batch to each worker. The first result counts.
func (m *Machine) assignWhole(workers []*link) {
	a := m.round.agenda
	a.order = nil
	for _, l := range workers {
		m.assign(l, Range{Count: m.self.Offer.Parts()})
		a.expected = max(a.expected, l.Cost.Work)
	}
}

// repair gives a further range to some peers, so that the last one finishes as early as possible.
func (m *Machine) repair(r Range, takers []*link, pending []Task) {
	unit, parts := m.round.agenda.unit, float64(m.self.Offer.Parts())
	hadOtherUnit := r.Count%unit != 0       // at an earlier leader
	if hadOtherUnit || m.self.Offer.Calls { // other pieces of a call would have other dropout than the script has seen
		unit = r.Count
	}
	known := filter(takers, func(l *link) bool { return !l.Standing.IsNew() && !l.Standing.IsDoubted() })
	if m.round.agenda.audit == NoAudit && len(known) > 0 {
		takers = known
	}
	trainers, _ := m.trainersOf(takers)
	costs := make([]protocol.Cost, len(takers))
	for i, l := range takers {
		work := trainers[i].Work
		costs[i] = protocol.Cost{Fixed: trainers[i].Fixed, Work: work.Times(float64(r.Count) / parts)}
		for _, t := range filter(pending, func(t Task) bool { return t.Peer == l.id }) {
			costs[i].Fixed += work.Times(float64(t.Count) / parts)
		}
	}
	for i, p := range shard.Apportion(r.Count/unit, costs) {
		m.assign(takers[i], Range{First: r.First + p.First*unit, Count: p.Count * unit})
	}
}

func (m *Machine) assign(l *link, r Range) {
	if a := m.round.agenda; r.Count > 0 {
		a.tasks = append(a.tasks, assignment{Task: Task{Peer: l.id, Range: r}, since: m.now})
	}
}

// nextLayout returns how the leader may cut the next batch. It divides rows only once it can compare their time with
// that of whole micro-batches.
func (m *Machine) nextLayout(members []*link) protocol.Layout {
	layout, _ := m.commonLayout()
	isTimed := slices.ContainsFunc(members, func(l *link) bool { return l.Whole > 0 })
	isForced := m.config.Forced && layout.MicroBatches < len(members)
	layout.Splits = layout.Splits && (isTimed || isForced || m.self.Offer.timesWhole())
	return layout
}
