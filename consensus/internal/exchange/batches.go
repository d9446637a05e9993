package exchange

import (
	"slices"

	"github.com/starling-ml/starling/consensus/internal/batches"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/consensus/shard"
)

// sharing is the state of a peer that may divide batches. After a shared step it reports its portion in a status, and
// takes turns until its next block:
//
//	computing --> awaiting --> averaging --> planned --> computing
//
// It awaits the statuses of the other portions, and then averages with the peers that have trained them; see
// average.go. Only a peer that is too slow for a portion stays in stage planned, until the others have asked it.
type sharing struct {
	planner    batches.Planner
	round      batches.Round
	stage      sharingStage
	own        batches.Partner // what the neighbours know of this peer
	trainedAt  protocol.Time   // the end of the last block, if that was shared
	incomplete bool            // a portion of this step is missing

	average
}

const (
	// averageWait bounds the wait for the exchanges of a step, in units of Round.Margin.
	averageWait = 2
	// spareWait bounds the wait of a spare peer for its asks, in durations of a portion.
	spareWait = 8
)

type sharingStage int

const (
	computing sharingStage = iota
	awaiting
	averaging
	planned
)

// Waiting reports whether the peer has trained its portion of a shared step, and has not begun the next block.
func (m *Machine) Waiting() bool {
	return m.sharing.stage != computing && m.phase == protocol.PhaseTraining && !m.stopped
}

// shares reports whether the last block was a shared step, and the next one may be.
func (m *Machine) shares() bool {
	return m.sharing.own.Step > 0 && m.sharing.round.Shared() && m.phase == protocol.PhaseTraining
}

// keepsStepWith reports whether this peer and n wait for each other, which makes them equally fast.
func (m *Machine) keepsStepWith(n *neighbour) bool {
	return m.sharing.own.RegularStep() > 0 && n.batch.RegularStep() > 0
}

func (m *Machine) group() batches.Group {
	g := batches.Group{Members: len(m.membership.Members), Neighbours: m.adjacent}
	for _, n := range m.neighbours {
		if !n.hasModel() {
			continue
		}
		g.Partners = append(g.Partners, &n.batch)
		if n.name < m.config.Self {
			g.Before++
		}
	}
	return g
}

// divide returns the division of the next batch.
func (m *Machine) divide() protocol.Division {
	if !m.config.Shares {
		return protocol.Division{}
	}
	s := &m.sharing
	if s.stage != planned {
		s.round = s.planner.Plan(s.round, m.group())
	}
	s.stage = computing
	d := s.round.Division
	d.From = s.own.Step
	if s.round.Spare { // the others have trained on while this peer waited for them
		d.From = max(d.From, m.group().Front())
	}
	m.dropPromises(func(p *promise) bool { return m.avoids(p.from) })
	return d
}

// avoids reports whether this peer declines the offers of n. It trains a spare portion, which may take many of the
// steps for which n needs its fragments.
func (m *Machine) avoids(n *neighbour) bool {
	return m.sharing.round.Spare && m.inFlight && n.batch.Step > 0 && n.phase == protocol.PhaseTraining
}

// endPortion handles the end of a block. It returns the block's time, with the wait before it if the peers share.
func (m *Machine) endPortion(done protocol.Trained) protocol.Duration {
	s := &m.sharing
	took := m.now.Sub(m.began)
	if !m.config.Shares || !s.planner.Trained(&s.round, m.group(), done, m.began, m.now) {
		s.reset()
		return took
	}
	if s.trainedAt > 0 {
		took = m.now.Sub(s.trainedAt)
	}
	s.trainedAt = m.now
	s.stage = awaiting
	s.average = average{}
	r := &s.round
	r.Step = done.Step
	if g := m.group(); r.Spare || g.Front() > r.Step {
		m.joinNextStep(g)
	}
	s.own.Hear(protocol.Contribution{Portion: r.Portion, Spare: r.Spare}, r.Step, true)
	return took
}

// joinNextStep handles a block that the neighbours have not waited for. It counts as one part of their current step.
func (m *Machine) joinNextStep(g batches.Group) {
	r := &m.sharing.round
	r.CatchUp(g)
	if g.Front() == r.Step && !r.Awaits(g) {
		r.Skip(g)
	}
	r.Spare = true
	r.Count = 1
	r.Deadline = m.now.Add(r.Expected + r.Margin)
}

// reset forgets the last shared step.
func (s *sharing) reset() { *s = sharing{planner: s.planner} }

// continueWait takes a turn if there is work, and reports whether the next block must wait.
func (m *Machine) continueWait() bool {
	s := &m.sharing
	g := m.group()
	over := func() bool { return m.now >= s.round.Deadline || s.planner.Obstructed(g) }
	if s.stage == awaiting && (over() || !s.round.Awaits(g)) {
		m.beginAverage()
	}
	m.skipAbsent()
	// A spare peer plans at once: if it has a portion in the next step, the others count on it.
	if s.stage == averaging && (over() || s.own.Spare || m.averageIsDone()) {
		m.endAverage(g)
	}
	// The peers with the portions have left, so none would average the noise of a spare one.
	if s.stage == planned && s.round.Spare && !slices.ContainsFunc(g.Partners, isAwaited) {
		s.round = s.planner.Plan(batches.Round{Step: s.own.Step}, g)
		s.round.Inexact = true
	}
	if s.stage == planned && (over() || m.averageIsDone()) {
		return false
	}
	m.plan()
	return true
}

func isAwaited(n *batches.Partner) bool { return n.Awaited }

func (m *Machine) beginAverage() {
	s := &m.sharing
	m.planRoutes()
	s.incomplete = !shard.Covers(s.round.Of, m.portions())
	s.stage = averaging
	m.announce()
	s.round.Deadline = m.now.Add(averageWait * s.round.Margin)
}

// endAverage records how the step has gone, and plans the next.
func (m *Machine) endAverage(g batches.Group) {
	s := &m.sharing
	unfinished := slices.ContainsFunc(s.routes, func(r route) bool { return len(r.pairings) > 0 })
	if r := &s.round; r.Count < r.Of && !r.Spare {
		s.planner.Record(r.Division, m.now.Sub(m.began), !s.incomplete && !unfinished)
	}
	s.stage = planned
	s.routes = nil
	s.round = s.planner.Plan(s.round, g)
	s.round.Inexact = s.round.Inexact || s.irregular || unfinished || s.own.Spare
	if s.round.Spare && s.own.Spare { // any other new round has a Deadline of 0
		s.round.Deadline = m.now.Add(spareWait * s.round.Expected)
	}
}

// describeBatch adds this peer's offer, and its last portion, to a status.
func (m *Machine) describeBatch(status *protocol.Fragment) {
	s := &m.sharing
	offer, offers := s.planner.Offer()
	if !offers {
		return
	}
	offer.Portion = s.own.Portion
	offer.Peers = len(s.peers)
	offer.Spare = s.own.Spare
	status.Batch = offer
	status.Position = max(s.own.Step, 1) // only a message with a position carries a contribution
}

// hearBatch is the counterpart of describeBatch. A neighbour that has timed a step without an offer does not share.
func (n *neighbour) hearBatch(status protocol.Fragment) {
	hasTrained := status.StepTime > 0 || status.Batch.Layout.Divisible()
	isNew := status.Steps != n.batchSteps || status.Batch.Layout != n.batch.Layout
	n.batchSteps = status.Steps
	if status.Position < n.batch.Step { // it repeats steps after a restart
		clear(n.paired)
	}
	n.batch.Hear(status.Batch, status.Position, hasTrained && isNew)
}
