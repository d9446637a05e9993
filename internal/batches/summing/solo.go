package summing

// This file lets each peer train the script's batches by itself, when neither sharing nor the gain saves time.
//
// The leader writes that decision into a sum of the log. All peers therefore leave from one state, and take the steps
// of one machine at their own speeds. The fastest decides when the run ends, and the others stand by for it.
// One that would take processor time from a faster peer rests for most of the time.

import (
	"cmp"

	"github.com/starling-ml/starling/consensus/protocol"
)

// Solo tells the peers that have applied a sum to train the next batches by themselves.
type Solo struct {
	Why   string
	Steps uint64 // after which they try to share again
}

func (s Solo) valid() bool { return isText(s.Why) && s.Steps <= protocol.MaxPosition }

// solo is the part that a trainer has in one. It is zero at any other time.
type solo struct {
	why         string
	from, until uint64            // steps
	next        uint64            // the step of the trainer's last Begin
	allowed     uint64            // the latest step for its next one; beyond that it has skipped some
	step        protocol.Duration // the time of the steps before that, without what the agent adds; 0: unknown
	askedAt     protocol.Time     // the time of that Begin
}

const (
	// A solo lasts soloFactor times as long as the next try is expected to lose, and four times longer after each.
	soloFactor = 20
	// askEvery is how often a trainer asks whether the solo goes on, if its steps are shorter.
	askEvery = protocol.Second / 10
	// rest is how long a resting peer waits for each answer. That is too short to count as a stalled step, and the run
	// goes on even if the other peer's script hangs.
	rest = 5 * protocol.Second
	// speakersMargin is the factor on the speaker's step. Another peer must be that much quicker to train beside it,
	// because two peers on one processor slow each other down by up to as much.
	speakersMargin = 0.5
)

// canTrainAlone reports whether all peers would follow a Solo.
func (m *Machine) canTrainAlone() bool {
	return m.find(func(l *link) bool { return l.Phase != Absent && l.Version == 0 }) == nil
}

// mustShare reports whether the peers share however long that takes. An excluded trainer must take no step by itself.
func (m *Machine) mustShare() bool {
	needsSums := func(l *link) bool { return l.Phase != Absent && (l.Offer.Keeps || l.Standing.IsExcluded()) }
	return m.config.Forced || m.find(needsSums) != nil
}

func wantsSolo(l *link) bool { return l.WantsSolo != "" }

// grantSolo returns the Solo for the sum that the leader is about to append. It first lets the trainers use up the
// divided batches that they have read ahead.
func (m *Machine) grantSolo(p *Plan) Solo {
	if m.verdict.closing++; !p.Closing {
		m.verdict.closing = 0
	}
	holdsRows := func(l *link) bool { return l.Phase != Absent && int(l.Offer.Ahead) > m.verdict.closing }
	asker, whole := m.find(wantsSolo), m.fastestStep()
	if asker == nil || whole == 0 || m.mustShare() || m.find(holdsRows) != nil {
		return Solo{}
	}
	lost := judgedSteps*max(m.usualTime(p)-whole, 0) + patience
	lasts := backOff(max(soloFactor*min(lost, maxTime), retrySteps*whole), m.verdict.solos)
	return Solo{Why: asker.WantsSolo, Steps: uint64(min(lasts/whole, protocol.MaxPosition))}
}

// beginSolo runs when the trainer applies a sum. The peer keeps its log for those that have yet to get that sum.
func (m *Machine) beginSolo(s Solo) {
	if s.Steps == 0 {
		return
	}
	step := m.self.At.Step
	m.trainer.solo = solo{why: s.Why, from: step, allowed: step, until: step + s.Steps}
	m.verdict = verdict{failures: m.verdict.failures, solos: m.verdict.solos + 1}
	m.self.WantsSolo = ""
	m.self.Full = true
	m.resign()
}

func (m *Machine) endSolo() { m.trainer.solo = solo{} }

// continuesSolo reports whether the trainer takes a step by itself. One peer that shares again, or that joins and needs
// a state, ends the solo of all.
func (m *Machine) continuesSolo(b Begin) bool {
	s := &m.trainer.solo
	needsOthers := func(l *link) bool { return l.Want.Donor == m.self.id || l.Head.Chain != 0 && l.Head.Step > s.from }
	isInOrder := b.Step >= s.from && b.Step <= s.allowed && b.Offer.Shape == m.self.Offer.Shape
	if !isInOrder || b.Step >= s.until || m.find(needsOthers) != nil {
		m.endSolo()
		return false
	}
	s.askedAt = m.now
	if s.next = b.Step; b.Step > s.from {
		s.step = min(max(b.Own, 0), maxTime)
	}
	return true
}

// rests reports whether the trainer must wait before its next steps of a solo. The speaker never does.
func (m *Machine) rests() bool {
	s := m.self
	takesPrecedence := func(l *link) bool {
		isInSolo := l.Phase != Absent && !l.silent && l.Head == s.Head
		return isInSolo && l.Offer.Processor == s.Offer.Processor && bySoloRank(l, s) < 0
	}
	if s.Speaks || s.Offer.Processor == 0 || m.find(takesPrecedence) == nil {
		return false
	}
	return !m.passed(m.trainer.solo.askedAt.Add(rest))
}

// bySoloRank puts the fastest peer first, or the speaker if that is about as fast. A peer without a time comes last.
func bySoloRank(a, b *link) int {
	step := func(l *link) protocol.Duration {
		if l.Speaks {
			return cmp.Or(l.wholeStep(), maxTime).Times(speakersMargin)
		}
		return cmp.Or(l.wholeStep(), maxTime)
	}
	return cmp.Or(cmp.Compare(step(a), step(b)), byID(a, b))
}

func (m *Machine) instructSolo() {
	s := &m.trainer.solo
	m.division = protocol.Division{}
	steps := uint64(askEvery / cmp.Or(m.WholeStep(), askEvery))
	s.allowed = min(s.next+max(steps, 1), s.until)
	m.instruct(Instruction{Action: Alone, Steps: s.allowed - s.next})
}
