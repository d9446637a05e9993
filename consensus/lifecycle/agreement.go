package lifecycle

import (
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
)

// agreement gives all peers that end together the same model. Final averages differ if the graph is not complete, the
// recipe rounds, or a peer had a fault. So each peer commits a record of its own, and fetches the model of any
// neighbour whose record precedes it.
//
//	undecided --> committing --> holding --> (ended)
//	   ^  |                       ^  |
//	   |  +-----> fetching -------+  |
//	   +-----------+    ^------------+
//
// With Config.Buffers, it passes through completing before it holds a neighbour's record (buffers.go). Any state may
// lead to abandoned.
//
// A peer reports only a record whose model it can serve, so no record outlives the last peer that holds its model.
type agreement struct {
	state   agreementState
	buffers bool // Config.Buffers
	// own is the record that the peer would commit. Its hashes are valid only in holding and completing.
	own protocol.Final
	// held describes the parameters. It is nil unless the state is holding.
	held *protocol.Final
	// census says who else has the model of held.
	census census
	// download is nil unless the state is fetching or completing.
	download *download
	uploads  uploads
	parts    *parts
	watchdog *watchdog
	// refused holds the neighbours whose parts did not match their record, or from which a transfer has failed.
	refused map[consensus.Peer]bool
}

type agreementState int

const (
	undecided  agreementState = iota
	committing                // the peer hashes its own model
	fetching                  // it copies a neighbour's
	completing                // it has those parameters, and waits for the buffers
	holding                   // it serves its model until the others have confirmed it
	abandoned                 // it waits no longer
)

func newAgreement(m *Machine, p *parts, w *watchdog) *agreement {
	return &agreement{
		own:   protocol.Final{Total: m.job.Total(), Shortfall: m.job.Shortfall(), Source: m.config.Self},
		parts: p, watchdog: w, uploads: uploads{}, refused: map[consensus.Peer]bool{}, buffers: m.config.Buffers,
	}
}

// beginAgreement returns the agreement on the model of an ending.
func beginAgreement(m *Machine, e *ending) *agreement {
	a := newAgreement(m, newParts(m, e), &e.watchdog)
	a.own.Contributors = slices.Sorted(slices.Values(e.contributors))
	if e.cause == decided {
		a.own.StoppedAt = e.stoppedAt
		a.own.Shortfall = 0
	}
	if stored := m.storedFinal(); stored != nil {
		a.becomeHolding(m, stored)
		for _, peer := range m.job.confirmed {
			a.census.raise(peer, protocol.Confirmed)
		}
	} else if p := m.job.prefetched; p != nil && p.agreement.own.Total == a.own.Total {
		p.install(m, a)
	}
	m.job.prefetched = nil
	return a
}

func (a *agreement) becomeCommitting(m *Machine) {
	a.state = committing
	a.parts.seal(m, func(hashes []uint64) {
		record := a.own
		record.Parts = hashes
		record.Hash = protocol.HashOf(hashes)
		a.becomeHolding(m, &record)
	})
}

func (a *agreement) becomeFetching(record *protocol.Final) {
	a.state = fetching
	a.held = nil
	a.census = census{}
	a.download = newDownload(record)
	a.parts.discardDraft()
}

// becomeUndecided gives up a download that has no donor left.
func (a *agreement) becomeUndecided() {
	if a.parts.inPlace() && a.download.written > 0 { // the parameters are no longer this peer's average
		a.own.Contributors = nil
	}
	a.state = undecided
	a.download = nil
	a.parts.discardDraft()
}

// becomeHolding is also called in that state, for a preceding record of the same model.
func (a *agreement) becomeHolding(m *Machine, record *protocol.Final) {
	a.state = holding
	a.held = record
	a.own = *record // if a later download fails, the peer commits this model again
	a.download = nil
	a.census.raise(m.config.Self, protocol.Confirmed)
	for _, p := range m.job.partners.sorted {
		a.hear(p)
	}
	m.job.Settle(record.Shortfall)
	a.watchdog.progressed(m.now)
}

// becomeAbandoned ends the agreement. The peer keeps the record that it holds, if any.
func (a *agreement) becomeAbandoned(m *Machine) {
	a.withdrawRequest(m)
	a.state = abandoned
}

// holds reports whether the peer has the model of a record, which may be nil.
func (a *agreement) holds(record *protocol.Final) bool {
	return a.sameModel(a.held, record)
}

// hear takes what a partner has last said about the model that this peer holds.
func (a *agreement) hear(p *partner) {
	if a.holds(p.agreement.Final) {
		for _, state := range p.agreement.Peers {
			a.census.raise(state.Peer, state.Standing)
		}
	}
}

// handle passes an event to the transfers, and reports whether it needs no further handling.
func (a *agreement) handle(m *Machine, ev consensus.Event) bool {
	switch e := ev.(type) {
	case consensus.Accessed:
		return a.parts.handleAccessed(e)
	case consensus.Sent:
		if a.uploads.resolve(e.To, e.Seq) {
			a.watchdog.progressed(m.now)
		}
	case consensus.SendFailed:
		a.uploads.resolve(e.To, e.Seq) // the neighbour repeats its request
	case consensus.Left:
		delete(a.uploads, e.Peer)
	case consensus.Received:
		f, ok := e.Message.(consensus.Fragment)
		if ok && f.Index >= 0 && f.Index < a.parts.layout.Count && m.job.Linked(e.From) {
			return a.serve(m, e.From, f) || a.receivePart(m, e.From, f) || a.hearAnnouncement(e.From, f)
		}
	}
	return false
}

// advance runs after every event. It reports true once the agreement is over.
func (a *agreement) advance(m *Machine, e *ending) bool {
	if e.hurried {
		a.becomeAbandoned(m)
		return true
	}
	a.parts.run(m)
	for before := agreementState(-1); a.state != before && !a.parts.busy(); {
		before = a.state
		a.decide(m, e)
		a.parts.run(m)
	}
	switch a.state {
	case fetching:
		a.requestParts(m, e.retrying)
	case holding:
		a.countPartners(m)
		m.inviteJoiners(e.retrying)
		settled := a.neighboursKnow(m) && len(a.awaited(m)) == 0 // in this order, because awaited reads the whole census
		return !a.parts.busy() && (settled || e.expired(m.now))
	case undecided, committing, completing, abandoned:
	}
	return a.state == abandoned
}

// decide makes the transition that the neighbours' records call for, if any. No task is using the parameters.
func (a *agreement) decide(m *Machine, e *ending) {
	if a.download != nil && (e.expired(m.now) || a.buffersOverdue(m)) {
		a.refused[a.download.donor] = true
	}
	best := a.bestOffer(m)
	switch a.state {
	case undecided:
		switch {
		case best.Precedes(&a.own) && m.fragmented && !m.endsShared(): // no two averages have the same bits
			a.becomeFetching(best)
		case m.job.Done() || e.cause == decided:
			a.becomeCommitting(m)
		case m.job.hasNeighbours() && !e.expired(m.now):
		case e.cause == awaitsDecision: // a record of this peer would stop the others
			a.becomeAbandoned(m)
		default:
			a.becomeCommitting(m)
		}
	case fetching:
		switch record := a.download.record; {
		case a.download.complete():
			e.model = a.parts.keepDraft()
			a.holdFetched(m, best)
		case best == nil || best.Hash != record.Hash:
			a.becomeUndecided()
		}
	case completing:
		a.decideCompleting(m, best)
	case holding:
		switch {
		case !best.Precedes(a.held):
		case a.holds(best):
			a.becomeHolding(m, best)
		case best.Hash == a.held.Hash:
			a.becomeCompleting(m, best)
		default:
			a.becomeFetching(best)
		}
	case committing, abandoned:
	}
}

// holdFetched follows a complete download. Until the buffers arrive too, this peer is the source of what it has.
func (a *agreement) holdFetched(m *Machine, best *protocol.Final) {
	record := *a.download.record
	if a.buffers {
		record.Source = m.config.Self
		record.Contributors = nil
		record.StoppedAt = 0
	}
	a.becomeHolding(m, &record)
	if a.buffers && best != nil && best.Hash == record.Hash {
		a.becomeCompleting(m, best)
	}
}

// bestOffer returns the first of the neighbours' records, or nil.
func (a *agreement) bestOffer(m *Machine) (best *protocol.Final) {
	for peer, p := range m.job.partners.sorted {
		if offer := p.offer(a.own.Total); offer.Precedes(best) && !a.refused[peer] {
			best = offer
		}
	}
	return best
}

// conclude stores the result, and reports it.
func (a *agreement) conclude(m *Machine) {
	m.job.final = a.held
	m.job.confirmed = a.census.with(protocol.Confirmed)
	agreed := consensus.Agreed{}
	if a.held != nil {
		agreed = consensus.Agreed{Source: a.held.Source, Hash: a.held.Hash, Complete: len(m.Unconfirmed()) == 0}
	}
	m.emit(agreed)
}
