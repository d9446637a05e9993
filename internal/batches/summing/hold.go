package summing

// This file makes the run wait for a peer that takes a large state.
//
// With Adam, a state has the size of twelve sums in 8 bits. If the others trained on, the donor would have to keep all
// their sums, and the receiver would catch up only if those arrived faster than they are made. The donor therefore asks
// the leader to begin no further sum once its log has used up spareLogBytes. It withdraws that request when the
// receiver can train, when that makes no progress, or when the wait would cost more time than it can still save.
//
// The run waits at once for a peer that has begun at the same step with other moments, as after a first step with other
// rounding. That peer is not late, and the first audit needs it.

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/gradient"
)

// wait is what a delivery has cost the run.
type wait struct {
	worth       protocol.Duration // see worthOf
	took        protocol.Duration
	holds       bool          // the run waits now
	since       protocol.Time // when it last began to
	talliedAt   protocol.Time // the end of took
	isAnnounced bool          // to the user
	hasEnded    bool          // before the receiver could train
}

const (
	// scriptRate is the fewest bytes in a second at which a trainer gives or loads a state. No status shows that progress.
	scriptRate = 100e6
	// usualState is the bytes of a state for each value of the gradient: the weight and two moments, in float32.
	usualState = 12
)

// isHeld reports whether the leader must wait before it divides the next batch.
func (m *Machine) isHeld() bool {
	holds := func(l *link) bool {
		return l.Hold != 0 && l.Hold <= m.self.Head.Step && !l.silent && m.leadsFrom(l.Head)
	}
	return m.find(holds) != nil
}

// AwaitsPeers reports whether the trainer waits because a state passes to this peer or to another, or because an audit
// needs more trainers.
func (m *Machine) AwaitsPeers() bool {
	return m.trainer.asks && (m.self.Want != Request{} || m.isHeld() || m.lacksVoters() || len(m.neededVoters()) > 0)
}

// updateHold sets Status.Hold.
func (m *Machine) updateHold() {
	m.self.Hold = 0
	for _, d := range m.deliveries {
		step := m.holdFor(d)
		d.wait.tally(m.now, step != 0 && step <= m.self.Head.Step)
		if step == 0 {
			continue
		}
		if l := m.peer(d.to); l != nil {
			d.wait.worth = m.worthOf(l)
		}
		if why := m.whyNotWait(d); why != "" {
			d.wait.hasEnded = true
			m.warn("the peers no longer wait for one that takes their state, because " + why)
			continue
		}
		m.self.Hold = min(cmp.Or(m.self.Hold, step), step)
		if w := &d.wait; w.took > patience && d.stage == sending && !w.isAnnounced {
			w.isAnnounced = true
			m.emit(Notice{Text: fmt.Sprintf("the peers wait for one that takes their state of %.0f MB", float64(d.size)/1e6)})
		}
	}
}

func (m *Machine) endWaits() {
	for _, d := range m.deliveries {
		d.wait.hasEnded = true
	}
}

func (w *wait) tally(now protocol.Time, holds bool) {
	if w.holds {
		w.took += now.Sub(w.talliedAt)
	} else {
		w.since = now
	}
	w.holds = holds
	w.talliedAt = now
}

// holdFor returns the step at which the run should wait for a delivery, or 0.
func (m *Machine) holdFor(d *delivery) uint64 {
	s, from := m.self, d.head
	if d.stage == asked {
		from = s.At
	}
	isCurrent := s.Phase != Absent && s.Head.Chain != 0 && s.Want == Request{}
	if d.wait.hasEnded || !isCurrent || d.stage != arrived && !m.leadsFrom(from) {
		return 0
	}
	if isNext := m.isGiving() && m.takesGive(d); d.stage == asked && !isNext {
		from.Step = max(from.Step+1, m.peer(d.to).Want.Step) // the leader must know before it appends that sum
	}
	if d.isLevel {
		return min(from.Step, protocol.MaxPosition)
	}
	spare := m.spareLog / int64(s.Offer.Bytes(cmp.Or(m.trainer.applied, gradient.Exact)))
	return min(from.Step, protocol.MaxPosition) + uint64(min(spare, maxRecords-1))
}

// whyNotWait returns why the run goes on without a receiver, or "".
func (m *Machine) whyNotWait(d *delivery) string {
	w := &d.wait
	if !w.holds {
		return ""
	}
	if m.passed(max(d.progressAt, w.since).Add(m.idleLimit(d))) {
		return "it makes no progress"
	}
	if m.passed(m.now.Add(w.worth - w.took - m.timeLeft(d))) {
		return "that would take longer than it can save in the rest of the run"
	}
	return ""
}

// idleLimit returns how long a delivery may show no progress.
func (m *Machine) idleLimit(d *delivery) protocol.Duration {
	if d.stage == sending && d.state.IsComplete() {
		return maxIdle
	}
	size := cmp.Or(float64(d.size), usualState*float64(m.self.Offer.Size))
	return maxIdle + m.self.wholeStep() + protocol.Second.Times(size/scriptRate)
}

// timeLeft returns how long the rest of a state will need at its rate so far, or 0 while that is unknown.
func (m *Machine) timeLeft(d *delivery) protocol.Duration {
	written := d.furthest - window*m.pieceSize()
	if d.stage != sending || written <= 0 || !m.passed(d.sendingAt.Add(patience)) {
		return 0
	}
	return boundedTime(float64(m.now.Sub(d.sendingAt)) * float64(d.size-d.furthest) / float64(written))
}

// worthOf returns the time that a receiver is expected to save in the rest of the run.
func (m *Machine) worthOf(receiver *link) protocol.Duration {
	trains := func(l *link) bool { return l != receiver && l.Phase != Absent && !l.silent && l.Want == Request{} }
	trainers, _ := m.trainersOf(slices.Concat([]*link{receiver}, filter(m.group, trains)))
	var speed float64 // of the others, in batches per nanosecond
	for _, t := range trainers[1:] {
		speed += 1 / float64(t.Work)
	}
	saved := 1/speed - 1/(speed+1/float64(trainers[0].Work))
	if !m.mustShare() { // the exchange may take half of that; see stepcost.Pays
		saved /= 2
	}
	return boundedTime(saved * float64(m.stepsLeft()))
}

// keepsSums reports whether the log keeps the sums since the state of a delivery. Unless the run waits, they may add a
// quarter to the memory of that state.
func (m *Machine) keepsSums(d *delivery) bool {
	since := filter(m.log.records, func(r record) bool { return r.Parent.Step >= d.head.Step })
	return d.stage == sending && m.leadsFrom(d.head) && (!d.wait.hasEnded || m.bytesOf(since) <= int64(d.size/4))
}
