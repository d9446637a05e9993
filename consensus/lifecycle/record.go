package lifecycle

import (
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/protocol"
)

// This file sends, receives and stores the records of final models.

// Final returns the record of the peer's model. It is nil unless the peer has ended a run with a clock at its total,
// and has not changed the model since.
func (m *Machine) Final() *protocol.Final {
	if m.job == nil {
		return nil
	}
	return m.job.final
}

// storedFinal returns the record of an earlier ending, if that has completed the current total.
func (m *Machine) storedFinal() *protocol.Final {
	if f := m.job.final; f != nil && f.Total == m.job.Total() {
		return f
	}
	return nil
}

// forgetFinal is called whenever the parameters change.
func (m *Machine) forgetFinal() {
	if m.job != nil {
		m.job.final, m.job.confirmed = nil, nil
	}
}

// holdsFinal reports whether ending.model is a final model, which a joining peer may take.
func (m *Machine) holdsFinal() bool {
	e := m.ending
	return m.Phase() == Ended || e != nil && e.agreement != nil && e.agreement.held != nil
}

func (m *Machine) layout() fragment.Layout {
	return fragment.NewLayout(len(m.recipe.Params()) + m.config.InPlace)
}

// validFinal reports whether a record can describe this model. nil is valid.
func (m *Machine) validFinal(f *protocol.Final) bool {
	if f == nil {
		return true
	}
	return f.Shortfall <= f.Total && len(f.Parts) == m.layout().Count && f.Hash == protocol.HashOf(f.Parts)
}

func (j *clocked) endingState() *protocol.EndingState {
	return &protocol.EndingState{Partners: j.partners.required(), Final: j.final, Confirmed: j.confirmed}
}

func (m *Machine) restoreEnding(s *protocol.EndingState) {
	if s == nil {
		return
	}
	for _, peer := range s.Partners {
		m.job.partners.add(peer, 0)
	}
	if m.validFinal(s.Final) {
		m.job.final, m.job.confirmed = s.Final, s.Confirmed
	}
}

// hearAgreement handles a neighbour's message, and returns "" or the reason for ignoring it.
func (m *Machine) hearAgreement(from consensus.Peer, message protocol.Agreement) string {
	unknown := func(p protocol.PeerState) bool { return p.Standing > protocol.Confirmed }
	switch {
	case !m.job.Linked(from):
		return protocol.ReasonNoLink
	case !m.validFinal(message.Final) || slices.ContainsFunc(message.Peers, unknown):
		return protocol.ReasonMalformed
	case m.config.Options.Robust != "": // no peer takes another's model
		message.Final = nil
	}
	p := m.job.partners[from]
	p.agreement = message
	if e := m.ending; m.Phase() == Finishing {
		e.hear(m.now, message.Activity)
		if e.agreement != nil {
			e.agreement.hear(p)
		}
	}
	return ""
}

// peersPerReport spaces the reports of a large census, by reportInterval for so many of its peers.
const peersPerReport = 8

// reportAgreement tells the neighbours what has changed in an ending, and new neighbours how it stands.
func (m *Machine) reportAgreement(e *ending) {
	message, c := protocol.Agreement{Activity: e.activity}, &census{}
	if e.agreement != nil {
		message.Final, c = e.agreement.held, &e.agreement.census
	}
	nextCensus := e.toldAt.Add(reportInterval * consensus.Duration(len(c.standings)/peersPerReport))
	censusDue := c.changed && (m.now >= nextCensus || e.stage == ended)
	activityDue := e.retrying && message.Activity != e.told.Activity
	if !censusDue && !activityDue && message.Final == e.told.Final && len(m.job.untold) == 0 {
		if c.changed {
			e.deadline = min(e.deadline, nextCensus)
		}
		return
	}
	message.Peers = c.list()
	c.changed = false
	e.told = message
	e.toldAt = m.now
	for peer := range m.job.Neighbours {
		m.emit(consensus.Send{To: peer, Message: message})
	}
}
