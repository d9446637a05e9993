package policy

import (
	"slices"

	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/protocol"
)

// Mutual is the rule, the wait policy and the mix set of recipes whose rounds close without late peers. The two ends
// of each edge agree in every round on whether to mix, which keeps the mixing matrix symmetric.
//
// When its round closes, a peer tells each neighbour in an Intent whether that neighbour's estimate has arrived. An
// edge is active if both ends say yes. The ends of active edges then exchange their Degree and compute the same
// Metropolis weight. A peer waits only for neighbours that have published, and the Closer makes those close soon.
type Mutual struct {
	Closer        Closer
	Late          Late
	StaticDegrees bool // weigh by the published degrees and send no Degree
	Participation bool // divide updates by the rate of participation
	EveryRound    bool // every edge should be active in every round, not just once in a cycle

	handshake handshake
	rate      protocol.Participation
	newLink   bool // a neighbour on a new link had not published when the last block ended

	starved    *engine.Neighbour // for which this round is held open; may be nil
	idleRounds int               // consecutive rounds without a block
}

// handshake is the state of one round.
type handshake struct {
	since       protocol.Time // start of the wait for the closer, then for the answers
	intentsSent bool
	included    []*engine.Neighbour // were sent a positive Intent
	degreeSent  bool
	active      int // edges
}

// Closer decides when a round of Mutual closes. It may also implement engine.LinkObserver, engine.Annotator and
// engine.Checkpointer.
type Closer interface {
	// TryClose is called after the peer has published. It returns true if the round is closed.
	TryClose(m *engine.Machine) bool
	// ForceClose is called instead of further waiting when the timeout expires.
	ForceClose(m *engine.Machine)
	// SyncRound takes account of the neighbours' inboxes and returns how far the mesh has come.
	SyncRound(m *engine.Machine) Progress
	// Receive handles the closer's own messages.
	Receive(m *engine.Machine, from *engine.Neighbour, message protocol.Message) string
}

// Progress compares a peer's round with that of the mesh.
type Progress struct {
	Round       uint64 // of the neighbours
	Late        bool   // the peer's round has closed without it
	Partitioned bool   // the peer is further behind than slowness can explain
}

// Begin implements engine.WaitPolicy.
func (p *Mutual) Begin(m *engine.Machine) {
	p.handshake = handshake{since: m.Now(), included: p.handshake.included[:0]}
}

// Deadline implements engine.WaitPolicy.
func (p *Mutual) Deadline(m *engine.Machine) protocol.Time { return m.TimeoutFrom(p.handshake.since) }

func (p *Mutual) timedOut(m *engine.Machine) bool { return m.Now() >= p.Deadline(m) }

// Poll advances the handshake: close the round, exchange intents, exchange degrees.
func (p *Mutual) Poll(m *engine.Machine) bool {
	if m.Degree() == 0 {
		return true
	}
	if !p.handshake.intentsSent {
		if !p.Closer.TryClose(m) || estimateInTransit(m) || p.awaitsStarved(m) {
			if !p.timedOut(m) {
				return false
			}
			p.Closer.ForceClose(m)
		}
		p.sendIntents(m)
	}
	if p.anyIncluded(m, func(e *engine.Entry) bool { return e.Intent == engine.Unanswered }) {
		return p.timedOut(m)
	}
	if !p.handshake.degreeSent {
		p.sendDegree(m)
	}
	return p.StaticDegrees || p.timedOut(m) ||
		!p.anyIncluded(m, func(e *engine.Entry) bool { return e.Intent == engine.Yes && e.Active < 0 })
}

// estimateInTransit reports whether a positive Intent has overtaken its sender's larger estimate. Closing without
// that estimate would exclude the slowest neighbour in every round.
func estimateInTransit(m *engine.Machine) bool {
	return m.Any(func(n *engine.Neighbour) bool {
		e := n.Inbox.At(m.Round())
		return e != nil && e.Intent == engine.Yes && e.Estimate == nil && !n.Inbox.Finished(m.Round()+1)
	})
}

// Offers reports whether n is live and has sent its estimate and a positive Intent for this round.
func Offers(m *engine.Machine, n *engine.Neighbour) bool {
	e := n.Inbox.At(m.Round())
	return n.Live && e != nil && e.Estimate != nil && e.Intent == engine.Yes
}

func (p *Mutual) anyIncluded(m *engine.Machine, f func(*engine.Entry) bool) bool {
	return slices.ContainsFunc(p.handshake.included, func(n *engine.Neighbour) bool {
		e := n.Inbox.At(m.Round())
		return n.Live && e != nil && f(e)
	})
}

func (p *Mutual) isActive(m *engine.Machine, n *engine.Neighbour) bool {
	return Offers(m, n) && slices.Contains(p.handshake.included, n)
}

func (p *Mutual) sendIntents(m *engine.Machine) {
	h := &p.handshake
	h.intentsSent, h.since = true, m.Now()
	for n := range m.Live() {
		e := n.Inbox.At(m.Round())
		include := e != nil && e.Estimate != nil && e.Intent != engine.No
		if include {
			h.included = append(h.included, n)
		}
		m.SendIntent(n, m.Round(), include)
	}
}

func (p *Mutual) sendDegree(m *engine.Machine) {
	h := &p.handshake
	h.degreeSent, h.active = true, m.Count(func(n *engine.Neighbour) bool { return p.isActive(m, n) })
	for _, n := range h.included {
		if !p.StaticDegrees && Offers(m, n) {
			m.Send(n, protocol.Degree{Epoch: m.Epoch(), Round: m.Round(), Active: h.active})
		}
	}
}

// Gather mixes over the active edges.
func (p *Mutual) Gather(m *engine.Machine, mix *engine.Mix) {
	for n := range m.Live() {
		e := n.Inbox.At(m.Round())
		if !p.isActive(m, n) || (!p.StaticDegrees && e.Active < 0) {
			mix.Miss(n)
			if p.EveryRound {
				*missedRounds(n)++
			}
			continue
		}
		*missedRounds(n) = 0
		mine, theirs := p.handshake.active, e.Active
		if p.StaticDegrees {
			mine, theirs = m.Last().Degree, e.Estimate.Degree
		}
		mix.Add(n, e.Estimate, e.Arrived, engine.Metropolis(mine, theirs))
	}
	if len(mix.Used) == 0 && m.Degree() > 0 {
		m.Emit(protocol.Lost{Round: m.Round(), Steps: m.Block().Requested, Reason: protocol.ReasonMixedByNobody})
	}
}

// Receive stores a message of the handshake or passes it to the closer.
func (p *Mutual) Receive(m *engine.Machine, from *engine.Neighbour, message protocol.Message) (reason string) {
	switch message := message.(type) {
	case protocol.Estimate:
		if reason = store(m, from, message); reason == protocol.ReasonOldRound {
			m.SendIntent(from, message.Round, false)
		}
	case protocol.Intent:
		reason = receiveIntent(m, from, message)
	case protocol.Degree:
		if message.Round < m.Round() {
			reason = protocol.ReasonOldRound
		} else {
			from.Inbox.Open(message.Round, m.MaxAhead()).Active = max(0, message.Active)
		}
	default:
		reason = p.Closer.Receive(m, from, message)
	}
	p.interruptLateBlock(m)
	return reason
}

func receiveIntent(m *engine.Machine, from *engine.Neighbour, i protocol.Intent) string {
	switch {
	case i.Round < m.Round():
		if i.Include { // the link was not up when this peer sent its intents
			m.SendIntent(from, i.Round, false)
		}
		if m.Joining() { // it may still adopt that round, and the neighbour answers only once
			from.Inbox.Open(i.Round, m.MaxAhead()).Intent = engine.No
		}
		return protocol.ReasonOldRound
	case !i.Include:
		from.Inbox.Open(i.Round, m.MaxAhead()).Intent = engine.No
	case !from.Live: // delayed from an earlier link
		return protocol.ReasonNoLink
	default:
		from.Inbox.Open(i.Round, m.MaxAhead()).Intent = engine.Yes
	}
	return ""
}

// LinkUp declines the current round if its intents are out: the neighbour may have lost those of an earlier link.
func (p *Mutual) LinkUp(m *engine.Machine, n *engine.Neighbour) {
	p.newLink = true
	if o, ok := p.Closer.(engine.LinkObserver); ok {
		o.LinkUp(m, n)
	}
	if h := &p.handshake; m.Waiting() && h.intentsSent {
		h.included = slices.DeleteFunc(h.included, func(other *engine.Neighbour) bool { return other == n })
		m.SendIntent(n, m.Round(), false)
	}
}

// Annotate implements engine.Annotator.
func (p *Mutual) Annotate(m *engine.Machine, e *protocol.Estimate) {
	if a, ok := p.Closer.(engine.Annotator); ok {
		a.Annotate(m, e)
	}
}

// Save implements engine.Checkpointer.
func (p *Mutual) Save(m *engine.Machine, s *protocol.State) {
	s.Stake = p.rate
	for i, n := range m.Neighbours() {
		s.Neighbours[i].Missed = *missedRounds(n)
	}
	if c, ok := p.Closer.(engine.Checkpointer); ok {
		c.Save(m, s)
	}
}

// Load implements engine.Checkpointer.
func (p *Mutual) Load(m *engine.Machine, s protocol.State) {
	p.rate = s.Stake
	for n, saved := range m.SavedNeighbours(s) {
		*missedRounds(n) = saved.Missed
	}
	if c, ok := p.Closer.(engine.Checkpointer); ok {
		c.Load(m, s)
	}
}
