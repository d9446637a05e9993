package summing

// This file decides when the peers stop sharing, whether they then use the gain, and when they try again.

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
	judged  int    // steps, in this try
	farOff  int    // the last of those, as far as each was slower than farSlowness
	balance balance
	absence int    // see countAbsence
	drifts  int    // that have followed each other within maxRecords steps
	drifted uint64 // the step of the last one

	why      string        // the obstacle
	until    protocol.Time // of the next try
	failures int           // pauses
	solos    int
	closing  int // the last sums that it has led, as far as they had Plan.Closing

	gain          gainTrial
	gainIsUseless protocol.Time // until then
}

// gainTrial is the beginning of some whole batches. It is zero once they have been judged.
type gainTrial struct {
	began protocol.Time
	step  uint64
	whole protocol.Duration // see fastestStep
}

const (
	// The peers try again after retrySteps whole steps, or minRetry. That grows fourfold with each failure.
	retrySteps = 32
	minRetry   = 10 * protocol.Second
	// maxAbsence allows a peer one copy of the state, and the time to apply two full logs.
	maxAbsence = 3 * maxRecords
	maxDrifts  = 3
	// judgedSteps is the number of bits in verdict.slow.
	judgedSteps = 16
	// maxSlowness is the time of a step, in those of one machine, up to which sharing is worth keeping all peers current.
	maxSlowness = 1.03
	// farSlowness is that time from which a few steps show that sharing does not pay; see beginsFarOff.
	farSlowness = 1.5
	// callsSaving is the share of an ideal division's saving from which peers that divide calls do not prefer the gain.
	// It is low, because each of them also runs the rest of the script.
	callsSaving = 0.25
	// equalSpeed is the mean speed, in units of the fastest, from which peers count as equal.
	equalSpeed = 0.75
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

// combinedSpeed returns the speed of all peers, in units of the fastest.
func (m *Machine) combinedSpeed() (speed float64) {
	fastest := m.fastestStep()
	for _, l := range m.group {
		if step := l.wholeStep(); step > 0 {
			speed += float64(fastest) / float64(step)
		}
	}
	return speed
}

// stepsLeft returns the steps until the run ends. A run without a known end is taken to be half-way.
func (m *Machine) stepsLeft() uint64 {
	step := m.self.Head.Step
	total := cmp.Or(m.view.Total, m.self.Offer.Total, 2*step+retrySteps)
	return total - min(step, total)
}

// judge is called by a leader that has the sum of a plan.
func (m *Machine) judge(p *Plan, r Review) {
	hasRival := m.find(func(l *link) bool { return l != m.self && l.Plan != nil && !l.silent }) != nil
	m.countAbsence(hasRival, 1)
	hasRepeatedWork := p.Audit != NoAudit || r.IsDisputed || r.Cost > 0
	isTimed := m.fastestStep() > 0 && m.self.Last != nil && !hasRepeatedWork && m.find(m.triesCalls) == nil
	if !m.mustShare() && isTimed && (len(p.Members) > 1 || m.retriesInVain()) {
		m.judgeSpeed(p)
	}
	p.Solo = m.grantSolo(p)
}

// triesCalls reports whether a trainer has spent some of this step on finding out which calls it can divide.
func (m *Machine) triesCalls(l *link) bool {
	results := m.resultsOf(l)
	return l.Offer.Calls && len(results) > 0 && results[0].Work == 0
}

// retriesInVain reports whether no other trainer follows the sums after a solo. A loop that cannot skip must first pass
// through all steps by which it lags, and may never catch up.
func (m *Machine) retriesInVain() bool {
	mayFollow := func(l *link) bool { return l != m.self && l.Phase != Absent && !l.Full }
	return m.verdict.solos > 0 && m.find(mayFollow) == nil
}

func (m *Machine) judgeSpeed(p *Plan) {
	whole, offer, v := m.fastestStep(), m.self.Offer, &m.verdict
	took := float64(m.usualTime(p)) / float64(whole)
	pays, _ := stepcost.Pays(p.division(offer), offer.MicroBatches, len(p.Members), took, m.stepsLeft())
	isSlower, isFarOff := took > maxSlowness, took > farSlowness
	if offer.Calls { // its short steps may lose less than its long ones save
		v.balance.add(m.now.Sub(m.round.opened), m.loneStep())
		took = v.balance.slowness()
		pays = pays || 1-took >= callsSaving*(1-1/m.combinedSpeed())
		isSlower = v.balance.isSlowerThan(maxSlowness)
		isFarOff = v.balance.isSlowerThan(farSlowness)
	}
	// Pays expects nothing of the gain if one peer trains most rows. Equal peers do that only if calls are costly.
	areEqual := m.combinedSpeed() > equalSpeed*float64(len(p.Members))
	prefersGain := len(p.Members) > 1 && m.gainMayPay() && (!pays || isSlower && areEqual)
	v.count(prefersGain || isSlower, isFarOff)
	switch prefersSolo := !prefersGain && m.canTrainAlone(); {
	case prefersSolo && (v.isMostlySlow() || v.beginsFarOff()):
		m.self.WantsSolo = fmt.Sprintf("a shared step took %s, and one machine needs %s",
			milliseconds(whole.Times(took)), milliseconds(whole))
	case v.isMostlySlow() && (prefersGain || !pays):
		m.pause("a shared step was not much shorter than a whole one")
	}
}

// loneStep returns the time that the fastest peer would have needed for the current step of a loop that divides calls.
func (m *Machine) loneStep() protocol.Duration {
	usual, lone := m.self.wholeStep(), m.trainer.timing.lone
	if usual == 0 || len(lone) == 0 || m.self.Results == nil { // this peer has no time of this step
		return max(m.fastestStep(), m.longestWork())
	}
	return m.fastestStep().Times(float64(usual-mean(lone)+lone[len(lone)-1]) / float64(usual))
}

func (v *verdict) count(isSlow, isFarOff bool) {
	v.judged++
	v.slow <<= 1
	if isSlow {
		v.slow |= 1
	}
	if v.farOff++; !isFarOff {
		v.farOff = 0
	}
}

func (v *verdict) isMostlySlow() bool {
	return v.slow&1 == 1 && bits.OnesCount16(v.slow) > judgedSteps/2
}

// beginsFarOff ends a try early. Later in a run, a few slow steps are more likely a disturbance.
func (v *verdict) beginsFarOff() bool { return v.judged <= judgedSteps && v.farOff >= judgedSteps/4 }

func milliseconds(d protocol.Duration) string {
	return fmt.Sprintf("%.1f ms", 1000*float64(d)/float64(protocol.Second))
}

func (m *Machine) gainMayPay() bool { return !m.self.Offer.NoGain && m.now >= m.verdict.gainIsUseless }

// judgeGain runs when the trainer is about to share again. If whole batches have been slower than one machine, the next
// ones must wait until the peers have had a solo, or have shared for as long.
func (m *Machine) judgeGain(b Begin) {
	v := &m.verdict
	if b.Origin == 0 || v.gain.whole == 0 {
		return
	}
	took, alone := m.now.Sub(v.gain.began), v.gain.whole.Times(float64(b.Step)-float64(v.gain.step))
	if took >= minRetry && float64(took) > maxSlowness*float64(alone) {
		v.gainIsUseless = m.now.Add(backOff(took, v.solos+1))
		v.failures = 0
	}
	v.gain = gainTrial{}
}

// giveUp stops sharing for a while because of the links.
func (m *Machine) giveUp(why string) {
	if m.gainMayPay() || !m.canTrainAlone() {
		m.pause(why)
	} else {
		m.self.WantsSolo = why
	}
}

// usualTime returns the time that the round would have taken with batches of the usual length. Long ones are no reason
// to give up the result of one machine.
func (m *Machine) usualTime(p *Plan) protocol.Duration {
	var usual protocol.Duration
	var fastest *link // with a portion
	for _, l := range m.group {
		hasWorked := l.Phase != Absent && l.wholeStep() > 0 && p.partsOf(l.id) > 0 // an absent trainer may have no offer
		if hasWorked && (fastest == nil || l.wholeStep() < fastest.wholeStep()) {
			fastest = l
		}
	}
	if fastest != nil {
		t, b := fastest.trainer(), stepcost.Batch{Parts: fastest.Offer.Parts()}
		usual = t.Work.Times(t.Share(b, t.RangeLoad(b, 0, p.partsOf(fastest.id))))
	}
	return m.now.Sub(m.round.opened) - max(m.longestWork()-usual, 0)
}

// longestWork returns the most that one peer has worked in this round.
func (m *Machine) longestWork() (longest protocol.Duration) {
	for _, l := range m.group {
		var work protocol.Duration
		for _, r := range m.resultsOf(l) {
			work += r.Work
		}
		longest = max(longest, work)
	}
	return longest
}

// pause makes the peers take whole batches for a while.
func (m *Machine) pause(why string) {
	v := m.verdict
	wait := backOff(max(retrySteps*m.fastestStep(), minRetry), v.failures)
	m.verdict = verdict{why: why, until: m.now.Add(wait), failures: v.failures + 1, solos: v.solos}
}

// backOff returns a wait that grows fourfold with each failure.
func backOff(wait protocol.Duration, failures int) protocol.Duration {
	return min(wait, maxTime) << min(2*failures, maxBackoffs)
}

// countAbsence counts the consecutive steps that other peers have taken without this one although its trainer keeps up.
// They never end if a step is shorter than a round trip.
func (m *Machine) countAbsence(absent bool, steps int) {
	m.verdict.absence += steps
	if !absent {
		m.verdict.absence = 0
	}
	if m.verdict.absence > maxAbsence && !m.mustShare() {
		m.giveUp("a peer's link cannot keep up with the steps")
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
