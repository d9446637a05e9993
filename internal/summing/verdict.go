package summing

// This file decides when the peers take whole batches instead, and when they try again.

import (
	"cmp"
	"fmt"
	"math/bits"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/consensus/shard"
)

// verdict is one peer's experience with sharing. The obstacle of any peer stops all.
type verdict struct {
	slow    uint16 // a bit for each of the last steps that it has led, set if it saved too little time
	absence int    // see countAbsence
	drifts  int    // that have followed each other within maxRecords steps
	drifted uint64 // the step of the last one

	why      string        // the obstacle; empty if only rows have failed
	until    protocol.Time // of the next try
	failures int
}

const (
	// The peers try again after retrySteps whole steps, or minRetry. That grows fourfold with each failure.
	retrySteps = 32
	minRetry   = 10 * protocol.Second
	// maxAbsence allows a peer one copy of the state, and the time to apply two full logs.
	maxAbsence = 3 * maxRecords
	maxDrifts  = 3
	// maxSlowdown bounds the time of a shared step, in whole ones, even if one peer has trained nearly all of it.
	maxSlowdown = 1.25
)

// obstacle returns why the peers take whole batches, or "".
func (m *Machine) obstacle() string {
	why := m.self.Obstacle
	for _, l := range m.group {
		why = cmp.Or(why, l.Obstacle)
	}
	return why
}

func (m *Machine) ownObstacle() string {
	peers := len(m.view.Peers) + 1
	switch {
	case m.view.Obstacle != "" || m.self.Phase == Absent || peers == 1:
		return m.view.Obstacle
	case peers > MaxPeers:
		return fmt.Sprintf("at most %d peers can share a batch", MaxPeers)
	case m.now < m.verdict.until && m.verdict.why != "":
		return m.verdict.why
	}
	layout, obstacle := m.commonLayout()
	if obstacle != "" {
		return obstacle
	}
	grain, obstacle := m.cut(layout)
	if obstacle == "" && !grain.Occupies(peers) && !m.config.Forced && !m.self.Offer.NoGain {
		return fmt.Sprintf("a step has only %v for %d peers", grain, peers)
	}
	return obstacle
}

func (m *Machine) cut(layout protocol.Layout) (_ shard.Grain, obstacle string) {
	layout.Splits = layout.Splits && m.now >= m.verdict.until
	return shard.Cut(layout, len(m.view.Peers)+1)
}

// grain returns how the leader cuts the next batch. It divides rows only once it can compare their time with that of
// whole micro-batches.
func (m *Machine) grain(members []*link) shard.Grain {
	layout, _ := m.commonLayout()
	isTimed := slices.ContainsFunc(members, func(l *link) bool { return l.Whole > 0 })
	if grain, _ := m.cut(layout); grain.Rows && (isTimed || m.config.Forced) {
		return grain
	}
	return shard.Grain{Parts: layout.MicroBatches}
}

// fastestStep returns the time of a whole step at the fastest peer, or 0.
func (m *Machine) fastestStep() (least protocol.Duration) {
	for _, l := range m.group {
		if step := l.wholeStep(); step > 0 && (least == 0 || step < least) {
			least = step
		}
	}
	return least
}

// judge is called by a leader that has the sum of a plan.
func (m *Machine) judge(p *Plan) {
	hasRival := m.find(func(l *link) bool { return l != m.self && l.Plan != nil }) != nil
	m.countAbsence(hasRival, 1)
	whole, offer, v := m.fastestStep(), m.self.Offer, &m.verdict
	if m.config.Forced || whole == 0 || m.self.Last == nil || len(p.Members) == 1 {
		return
	}
	d := p.division(offer)
	took := float64(m.usualTime(p)) / float64(whole)
	keepsRows := d.Rows && offer.MicroBatches > 1
	pays := shard.Grain{Parts: d.Of, Rows: d.Rows}.Pays(took, float64(d.Most)/float64(d.Of))
	hasAlternative := !offer.NoGain || keepsRows
	v.slow <<= 1
	if took > maxSlowdown || !pays && (hasAlternative || took >= 1) {
		v.slow |= 1
	}
	switch {
	case bits.OnesCount16(v.slow) <= 8:
	case keepsRows:
		m.pause("")
	default:
		m.pause("a shared step was not much shorter than a whole one")
	}
}

// usualTime returns the time that the round would have taken with batches of the usual length. Long ones are no reason
// to give up the result of one machine.
func (m *Machine) usualTime(p *Plan) protocol.Duration {
	var longest, usual protocol.Duration
	for _, l := range m.group {
		var work protocol.Duration
		for _, r := range m.resultsOf(l) {
			work += r.Work
		}
		longest = max(longest, work)
		if l.wholeStep() == m.fastestStep() {
			usual = max(usual, l.Cost.Work.Times(float64(p.partsOf(l.id))/float64(l.Offer.Parts())))
		}
	}
	return m.now.Sub(m.round.opened) - longest + usual
}

// pause stops sharing for a while. Without a reason, it only stops the division of rows.
func (m *Machine) pause(why string) {
	failures := m.verdict.failures
	wait := min(max(retrySteps*m.fastestStep(), minRetry), maxTime) << min(2*failures, maxBackoffs)
	m.verdict = verdict{why: why, until: m.now.Add(wait), failures: failures + 1}
}

// countAbsence counts the consecutive steps that other peers have taken without this one although its trainer keeps up.
// They never end if a step is shorter than a round trip.
func (m *Machine) countAbsence(absent bool, steps int) {
	m.verdict.absence += steps
	if !absent {
		m.verdict.absence = 0
	}
	if m.verdict.absence > maxAbsence && !m.config.Forced {
		m.pause("a peer's link cannot keep up with the steps")
	}
}

func (m *Machine) countDrift(step uint64) {
	v := &m.verdict
	if step > v.drifted+maxRecords {
		v.drifts = 0
	}
	v.drifted = step
	if v.drifts++; v.drifts == maxDrifts {
		m.pause("the same gradients lead to different models; give all peers the same script and optimizer settings")
	}
}

// burst times the chunks of one vector on a link, so that the peers need not complete a step on a very slow one.
type burst struct {
	vector         uint64
	last           protocol.Time
	bytes          int               // after the first chunk
	total, longest protocol.Duration // of the gaps between chunks; the longest may be a pause of either peer
}

func (m *Machine) timeArrival(l *link, vector uint64, bytes int) {
	b := &l.burst
	if b.vector != vector {
		*b = burst{vector: vector, last: m.now}
		return
	}
	gap := m.now.Sub(b.last)
	b.last = m.now
	b.bytes += bytes
	b.total += gap
	b.longest = max(b.longest, gap)

	took, whole := b.total-b.longest, m.fastestStep()
	perStep := 2 * 4 * float64(m.self.Offer.Size) / float64(len(m.group)) // a slice of the gradient and one of the sum
	if took > patience && whole > 0 && took.Times(perStep/float64(b.bytes)) > whole && !m.config.Forced {
		m.pause("a link is too slow to carry the gradient of each step")
	}
}
