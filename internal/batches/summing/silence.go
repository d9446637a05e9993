package summing

// This file detects a peer whose host has stopped while its links stay up.
//
// Each status promises a further message within some time. That is longer than the usual pauses of a step, so a peer
// must repeat its status only in an unusual one, such as one with an evaluation. A peer that breaks its promise is
// silent, and has no role until it returns: it is no leader, member, source or donor. No sum depends on that judgement
// being right, because the others act as they would if the link were down.
//
// A peer always has a timer for its own promise, so it also notices when it has been stopped itself; see waking.go.

import (
	"cmp"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/gradient"
)

const (
	// A peer promises promiseFactor times its usual longest gap between two messages, and at least minPromise.
	promiseFactor = 1.5
	minPromise    = protocol.Second / 10
	// grace is how long a peer listens for an overdue message. It covers a busy scheduler and a lost packet.
	grace = protocol.Second * 3 / 10
	// transitFactor is the margin on the time for which a link is expected to delay a message.
	transitFactor = 2
	// overrunWindow is the number of rounds for which a link that has delayed a message is expected to do so again.
	overrunWindow = 32
)

// speaking is what a peer needs to make and keep its promise on one link.
type speaking struct {
	promise protocol.Duration   // for the next status
	sentAt  protocol.Time       // the last message
	newsAt  protocol.Time       // the last one that was no repetition
	longest protocol.Duration   // gap between those in this round
	gaps    []protocol.Duration // the longest of each of the last rounds
}

// listening is what a peer needs to hold another to its promise.
type listening struct {
	heardAt   protocol.Time
	overdueAt protocol.Time       // when this peer noticed that a message is overdue, or Never
	overrun   protocol.Duration   // the most by which the link has delayed a message beyond the promise in this round
	overruns  []protocol.Duration // those of the last rounds
	pings     uint64              // see Contact.Ping
	silent    bool
}

// follows reports whether the peer would append the sum that follows its head.
func (l *link) follows() bool { return l.Phase != Absent && l.Head.Chain != 0 && !l.Full && !l.silent }

// promises reports whether the peer has made a promise. Agents of release 0.5.0 make none, and so are never silent.
func (l *link) promises() bool { return l.Contact.Within > 0 }

func (l *link) hasAnswered() bool { return l.Contact.Pong == l.listening.pings }

// statusFor returns this peer's status for one link. It promises nothing while no other peer can be waiting for it.
func (m *Machine) statusFor(l *link) Status {
	s := m.self.Status
	s.Contact.Ping, s.Contact.Pong = l.listening.pings, l.Contact.Ping
	if s.Phase != Absent && s.Head.Chain != 0 {
		s.Contact.Within = max(l.speaking.promise, minPromise)
	}
	return s
}

// repeatAt returns when this peer must repeat its status to keep its promise.
func (l *link) repeatAt() protocol.Time {
	if l.told.Contact.Within == 0 {
		return protocol.Never
	}
	return l.speaking.sentAt.Add(l.told.Contact.Within)
}

// speak records a message other than a repeated status.
func (s *speaking) speak(now protocol.Time) {
	s.longest = max(s.longest, now.Sub(s.newsAt))
	s.sentAt, s.newsAt = now, now
}

// hear records any message. It runs before a status takes effect.
func (l *link) hear(now protocol.Time) {
	// A shorter overrun may be a pause that the peer has not noticed, and grace covers it.
	if overrun := now.Sub(l.heardAt) - l.Contact.Within; l.promises() && overrun > maxOversleep {
		l.overrun = max(l.overrun, min(overrun, maxTime))
	}
	l.heardAt, l.overdueAt = now, protocol.Never
}

// hearContact takes note of a new status. A peer's messages from before its pause may still arrive after it, so only
// the answer to a ping ends its silence.
func (l *link) hearContact(earlier Contact) {
	if l.Contact.Pauses != earlier.Pauses { // the link was not at fault, in this round or in the one that just ended
		l.overrun = 0
		clear(l.overruns[max(len(l.overruns)-1, 0):])
	}
	if l.hasAnswered() && !l.Contact.Waking {
		l.silent = false
	}
}

// renewPromises runs after each sum. A peer may have nothing to say for as long as any trainer works.
func (m *Machine) renewPromises(p *Plan) {
	var work protocol.Duration
	for _, l := range m.group {
		share := min(float64(p.partsOf(l.id))/float64(m.self.Offer.Parts()), 1)
		if share > 0 {
			work = max(work, l.Cost.Fixed+l.Cost.Work.Times(share))
		}
	}
	for _, l := range m.links {
		l.speaking.endRound(work)
		l.listening.endRound()
	}
}

func (s *speaking) endRound(work protocol.Duration) {
	s.gaps = push(s.gaps, max(s.longest, work), timeWindow)
	s.longest = 0
	s.promise = min(median(s.gaps).Times(promiseFactor), maxTime)
}

// endRound keeps the overrun of a silent peer open, until that has said whether it was stopped.
func (l *listening) endRound() {
	if !l.silent {
		l.overruns = push(l.overruns, l.overrun, overrunWindow)
		l.overrun = 0
	}
}

// allowance returns how long this peer listens for an overdue message.
func (m *Machine) allowance(l *link) protocol.Duration {
	return grace + transitFactor*slices.Max(append([]protocol.Duration{m.transit(l), l.overrun}, l.overruns...))
}

// transit returns how long a chunk may take. It arrives only with its last byte, and the peer's uplink may first carry
// a window of chunks to another peer.
func (m *Machine) transit(l *link) protocol.Duration {
	bits, rate := cmp.Or(m.trainer.applied, gradient.Exact), m.self.rateFrom(l)
	if l.id == m.self.Want.Donor {
		bits = gradient.Exact
	}
	switch {
	case rate > 0:
	case m.fillers() > 0: // they are under way
		return patience
	case len(l.overruns) == 0: // no round has shown what to expect
		rate = unmeasuredRate
	default: // the gradient is too small to measure it
		return 0
	}
	chunks := m.chunks()
	burst := min(window, max(chunks.count/len(m.group), 1)) * chunks.shape(0).Bytes(bits)
	return protocol.Second.Times(float64(burst) / rate)
}

// checkAt returns when this peer must next look at a link on which nothing arrives.
func (m *Machine) checkAt(l *link) protocol.Time {
	switch {
	case l.silent || !l.promises():
		return protocol.Never
	case l.overdueAt != protocol.Never:
		return l.overdueAt.Add(m.allowance(l))
	}
	return l.heardAt.Add(l.Contact.Within)
}

// listen finds the peers that have fallen silent. The grace counts from a moment at which this peer was running.
func (m *Machine) listen() {
	for _, l := range m.links {
		switch {
		case m.now < m.checkAt(l):
		case l.overdueAt == protocol.Never:
			l.overdueAt = m.now
		default:
			l.silent = true
			l.pings++
		}
	}
}
