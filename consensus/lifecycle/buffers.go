package lifecycle

import (
	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
)

// With Config.Buffers, a peer that takes the parameters of others also takes their buffers. No hash covers those, so a
// final model is then identified by its hash and its source. A peer holds a record only once it has the source's
// buffers. Its donor therefore waits for it, and it can pass the buffers on.

// fetchBuffers is called wherever the peer takes a model on which it may train.
func (m *Machine) fetchBuffers(donors ...consensus.Peer) {
	if m.config.Buffers && len(donors) > 0 {
		m.emit(consensus.FetchBuffers{From: donors})
	}
}

// sameModel reports whether two records, which may be nil, describe the same parameters and buffers.
func (a *agreement) sameModel(x, y *protocol.Final) bool {
	return x != nil && y != nil && x.Hash == y.Hash && (!a.buffers || x.Source == y.Source)
}

// becomeCompleting requests the buffers of a neighbour's record. The peer has its parameters, and a.own their hashes.
func (a *agreement) becomeCompleting(m *Machine, record *protocol.Final) {
	a.state = completing
	a.held = nil
	a.census = census{}
	a.download = &download{record: record, movedAt: m.now}
	a.download.donor = a.chooseDonor(m)
	a.watchdog.progressed(m.now)
	m.emit(consensus.FetchBuffers{From: []consensus.Peer{a.download.donor}, Final: true})
}

// decideCompleting holds the record once its buffers have arrived. If they will not, or a better record is on offer,
// the peer holds the parameters with the buffers that it has.
func (a *agreement) decideCompleting(m *Machine, best *protocol.Final) {
	switch d := a.download; {
	case d.hasBuffers:
		a.becomeHolding(m, d.record)
	case !a.sameModel(best, d.record) || a.chooseDonor(m) != d.donor:
		a.withdrawRequest(m)
		own := a.own
		a.becomeHolding(m, &own)
	}
}

// buffersOverdue reports whether the donor has used up the watchdog's patience. The activity of other peers does not
// count: if they wait for the same script, each one that gave up would make the rest wait again.
func (a *agreement) buffersOverdue(m *Machine) bool {
	return a.state == completing && m.now >= a.download.movedAt.Add(a.watchdog.patience)
}

func (a *agreement) withdrawRequest(m *Machine) {
	if a.state == completing {
		m.emit(consensus.FetchBuffers{Final: true})
	}
}

func (m *Machine) handleBuffersFetched(ev consensus.BuffersFetched) {
	e := m.ending
	requested := m.isAt(agreeing) && e.agreement.state == completing
	switch {
	case !requested:
		m.emit(consensus.Ignored{Reason: consensus.ReasonKnown})
	case ev.Partly:
		e.agreement.download.movedAt = m.now
		e.busy(m.now)
	case ev.Failed:
		e.agreement.refused[e.agreement.download.donor] = true
	default:
		e.agreement.download.hasBuffers = true
	}
}
