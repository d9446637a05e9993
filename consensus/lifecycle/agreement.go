package lifecycle

import (
	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/job"
	"github.com/starling-ml/starling/consensus/protocol"
)

// agreement gives all peers that end together the same model. Final averages differ if the graph is not complete or the
// recipe rounds. Each peer therefore offers its own, and replaces it by that of any neighbour whose source has a lower
// name. It ends when it knows that all peers, up to the furthest, have the same source.
type agreement struct {
	offer
	wanted   offer // that of offer.wants, when it was requested
	copier   copier
	radius   int            // hops to the furthest member, plus one for a member whose link is not up yet
	progress consensus.Time // of the last change
}

// offer is the part of protocol.Progress that describes a final model.
type offer struct {
	source consensus.Peer
	hash   uint64
	agreed int
	wants  consensus.Peer
}

func offerOf(p protocol.Progress) offer { return offer{p.Source, p.Hash, p.Agreed, p.Wants} }

// offer returns what the peer reports about its final model. e may be nil.
func (e *ending) offer() offer {
	if e == nil || e.agreement == nil {
		return offer{}
	}
	return e.agreement.offer
}

// precedes reports whether o has a model that replaces that of other.
func (o offer) precedes(other offer) bool {
	return o.source != "" && (other.source == "" || o.source < other.source)
}

// copier moves final models between neighbours: wholeCopier or fragmentCopier.
type copier interface {
	// hash identifies this peer's own final average.
	hash(m *Machine, e *ending) uint64
	// request begins to copy the model of a.wants.
	request(a *agreement)
	// handle reports whether an event was the copier's.
	handle(m *Machine, a *agreement, ev consensus.Event) bool
	// advance serves the neighbours' requests and continues this peer's, which ends with a.adopt. It reports whether the
	// parameters are in use.
	advance(m *Machine, a *agreement) (busy bool)
}

// agreementTimeout bounds a wait for neighbours that are linked but make no progress. It allows for a script that
// evaluates its model while it holds the only copy.
const agreementTimeout = 600 * consensus.Second

func newAgreement(m *Machine, e *ending) *agreement {
	a := &agreement{copier: newWholeCopier(), progress: m.now, radius: m.eccentricity() + 1}
	if m.fragmented {
		a.copier = newFragmentCopier(m, e)
	}
	if e.average {
		a.source, a.hash = m.config.Self, a.copier.hash(m, e)
	}
	return a
}

func (a *agreement) handle(m *Machine, ev consensus.Event) bool {
	return !m.ending.ended && a.copier.handle(m, a, ev)
}

// adopt records that the peer now holds the model of o.
func (a *agreement) adopt(m *Machine, o offer) {
	a.offer, a.progress = offer{source: o.source, hash: o.hash}, m.now
}

// advance runs after every event. It reports true once the agreement is over.
func (a *agreement) advance(m *Machine, e *ending) bool {
	e.deadline = m.now.Add(pollInterval)
	a.choose(m, e)
	busy := a.copier.advance(m, a)
	a.agreed = a.radius
	for _, p := range m.job.Neighbours {
		if !m.endsWith(p) {
			continue
		}
		if a.agreed = min(a.agreed, min(p.Agreed, a.radius)+1); p.Source != a.source {
			a.agreed = 0
		}
	}
	if a.source == "" || a.wants != "" {
		a.agreed = 0
	}
	complete := a.agreed >= a.radius
	if !e.hurried && (busy || !complete && m.now < a.progress.Add(agreementTimeout)) {
		return false
	}
	m.emit(consensus.Agreed{Source: a.source, Complete: complete})
	return true
}

// choose requests the best model that a neighbour offers. If none will, the peer offers its own.
func (a *agreement) choose(m *Machine, e *ending) {
	best, from, expected := a.offer, consensus.Peer(""), false
	for peer, p := range m.job.Neighbours {
		if !m.endsWith(p) {
			continue
		}
		o := offerOf(p)
		expected = expected || p.Stage != protocol.StageAgreeing || o.wants != ""
		if o.precedes(best) || peer == a.wants && o.source == best.source && from != "" {
			best, from = o, peer
		}
	}
	switch {
	case from == "":
		if a.wants = ""; a.source == "" && !expected {
			a.adopt(m, offer{source: m.config.Self, hash: a.copier.hash(m, e)})
		}
	case a.source != "" && best.hash == a.hash:
		a.adopt(m, best)
	case from != a.wants || best.hash != a.wanted.hash:
		a.wants, a.wanted = from, best
		a.copier.request(a)
	default:
		a.wanted = best
	}
}

// endsWith reports whether a neighbour ends with this peer: it has reached the same total, or is about to.
func (m *Machine) endsWith(p protocol.Progress) bool {
	if p.Total != m.job.Total() || p.Stage < protocol.StageTraining {
		return false
	}
	return p.Stage > protocol.StageTraining || m.ending == nil ||
		m.now < m.ending.began.Add(job.ContactTimeout+m.job.TimeLeft())
}

// hasCompany reports whether any neighbour ends with this peer.
func (m *Machine) hasCompany() bool {
	for _, p := range m.job.Neighbours {
		if m.endsWith(p) {
			return true
		}
	}
	return false
}

// offered reports whether a neighbour offers a final model.
func (m *Machine) offered() bool {
	for _, p := range m.job.Neighbours {
		if m.endsWith(p) && p.Source != "" {
			return true
		}
	}
	return false
}
