package summing

// This file lets each peer train the script's batches by itself, when neither sharing nor the gain saves time.
//
// The leader writes that decision into a sum of the log. All peers therefore leave from one state, and take the steps
// of one machine at their own speeds. The fastest decides when the run ends, and the others stand by for it.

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
	from, until uint64 // steps
	next        uint64 // the step of the trainer's last Begin
}

const (
	// A solo lasts soloFactor times as long as the next try is expected to lose, and four times longer after each.
	soloFactor = 20
	// askEvery is how often a trainer asks whether the solo goes on, if its steps are shorter.
	askEvery = protocol.Second / 10
)

// canTrainAlone reports whether all peers would follow a Solo. Agents of release 0.5.0 do not know it.
func (m *Machine) canTrainAlone() bool {
	return m.find(func(l *link) bool { return l != m.self && l.Phase != Absent && !l.promises() }) == nil
}

// grantSolo returns the Solo for the sum that the leader is about to append.
func (m *Machine) grantSolo(p *Plan) Solo {
	asker, whole := m.find(func(l *link) bool { return l.WantsSolo != "" }), m.fastestStep()
	if asker == nil || whole == 0 {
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
	m.trainer.solo = solo{why: s.Why, from: step, until: step + s.Steps}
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
	if b.Step < s.from || b.Step >= s.until || b.Offer.Shape != m.self.Offer.Shape || m.find(needsOthers) != nil {
		m.endSolo()
		return false
	}
	s.next = b.Step
	return true
}

func (m *Machine) instructSolo() {
	s := m.trainer.solo
	m.division = protocol.Division{}
	steps := uint64(askEvery / cmp.Or(m.self.wholeStep(), askEvery))
	m.instruct(Instruction{Action: Alone, Steps: min(max(steps, 1), s.until-s.next)})
}
