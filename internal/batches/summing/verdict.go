package summing

// This file decides when the peers take whole batches instead, and when they try again.

import (
	"cmp"
	"fmt"
	"math/bits"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/consensus/shard"
	"github.com/starling-ml/starling/internal/batches/stepcost"
)

// verdict is one peer's experience with sharing. The obstacle of any peer stops all.
type verdict struct {
	slow    uint16 // a bit for each of the last steps that it has led, set if it saved too little time
	absence int    // see countAbsence
	drifts  int    // that have followed each other within maxRecords steps
	drifted uint64 // the step of the last one

	why      string        // the obstacle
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
	case m.now < m.verdict.until:
		return m.verdict.why
	}
	layout, obstacle := m.commonLayout()
	if obstacle != "" {
		return obstacle
	}
	grain, obstacle := shard.Cut(layout, peers)
	if obstacle == "" && !grain.Occupies(peers) && !m.config.Forced && !m.self.Offer.NoGain {
		return fmt.Sprintf("a step has only %v for %d peers", grain, peers)
	}
	return obstacle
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
	hasRival := m.find(func(l *link) bool { return l != m.self && l.Plan != nil && !l.silent }) != nil
	m.countAbsence(hasRival, 1)
	whole, offer, v := m.fastestStep(), m.self.Offer, &m.verdict
	if m.config.Forced || whole == 0 || m.self.Last == nil || len(p.Members) == 1 {
		return
	}
	took := float64(m.usualTime(p)) / float64(whole)
	pays, _ := stepcost.Pays(p.division(offer), offer.MicroBatches, len(p.Members), took)
	v.slow <<= 1
	if !pays && (!offer.NoGain || took >= 1) {
		v.slow |= 1
	}
	if bits.OnesCount16(v.slow) > 8 {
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
		if l.Phase != Absent && l.wholeStep() == m.fastestStep() { // an absent trainer may have no offer
			t, b := l.trainer(), stepcost.Batch{Parts: l.Offer.Parts()}
			usual = max(usual, t.Work.Times(t.Share(b, t.RangeLoad(b, 0, p.partsOf(l.id)))))
		}
	}
	return m.now.Sub(m.round.opened) - max(longest-usual, 0)
}

// pause stops sharing for a while.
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
