package lifecycle

import (
	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/lineage"
	"github.com/starling-ml/starling/consensus/protocol"
)

// This file keeps the history of the peer's model up to date. It is in use with Config.Lineage.

// Lineage describes the peer's model. It has no ID without Config.Lineage, or while the peer fetches its model.
func (m *Machine) Lineage() consensus.Lineage {
	if m.meetings == nil || m.join != nil || m.fetch != nil {
		return consensus.Lineage{}
	}
	r := m.meetings.history.Report(m.now, lineage.Situation{
		Recovers: len(m.neighbours.progress) > 0 || m.fragmented,
		// An attacker could claim any length, and a robust rule leaves out old estimates anyway.
		Keeps:  m.recipe.Options().Robust != "",
		Placed: m.placed(),
	})
	r.Steps, r.Position = min(m.Steps(), protocol.MaxLead), m.ModelPosition()
	r.Final = m.holdsFinal() && m.ending.cause >= finishedAlone
	return r
}

// opening returns the first report on a link. A peer that has stopped at the total averages with no new neighbour, so
// the link may be used however far apart the two models are.
func (m *Machine) opening(link consensus.Joined) consensus.Lineage {
	r := m.Lineage()
	r.Opening = true
	r.Final = m.agrees() && !link.NoClock
	return r
}

// setHistory begins to follow another model.
func (m *Machine) setHistory(h *lineage.History, position float64) {
	length := h.State().Length
	m.meetings.history = h
	m.meetings.unclocked = length - min(uint64(position), length)
}

// placedLength is family.length for a recipe that may carry a position.
func (m *Machine) placedLength() (uint64, bool) {
	return m.meetings.unclocked + uint64(m.ModelPosition()), m.placed()
}

// recordBlock adds a block to the history.
func (m *Machine) recordBlock(done consensus.Trained) {
	took := m.now.Sub(m.blockBegan) + done.Device.Queued
	if done.Untimed {
		took = 0
	}
	share := stepShare(m.stepTimes())
	if _, known := m.family.length(m); known {
		share = 0
	}
	m.meetings.history.Trained(m.now, done.Steps, share, took)
	if m.job != nil && done.Step > 0 {
		m.recordShared()
	}
}

// stepTimes returns the recipe's StepTimes if slow peers hold its average back, and otherwise zeros.
func (m *Machine) stepTimes() (own, average consensus.Duration) {
	if !m.meetings.heldBack {
		return 0, 0
	}
	return m.recipe.StepTimes()
}

// stepShare returns what a peer's step adds to the length. It counts only in part if the average advances more slowly.
func stepShare(step, average consensus.Duration) float64 {
	if step > 0 && step < average {
		return float64(step) / float64(average)
	}
	return 1
}

// recordMix adds a mix to the history. A neighbour's length follows from its last report and its steps since then.
func (m *Machine) recordMix(used []consensus.Source) {
	if len(used) == 0 {
		return
	}
	h, lags := m.meetings.history, m.recipe.Behind()
	_, known := m.family.length(m)
	_, average := m.stepTimes()
	for _, s := range used {
		t := m.meetings.with[s.Peer]
		if !s.Fresh || !t.open() || t.joined.Compares && t.latest.ID == 0 {
			continue
		}
		if p := m.neighbours.progress[s.Peer]; p.steps > t.latest.Steps {
			t.grown += float64(stepShare(p.stepTime, average) * float64(p.steps-t.latest.Steps))
			t.latest.Steps = p.steps
		}
		h.Mixed(t.latest)
		if !lags && !known {
			h.Reached(m.now, t.latest.Length+uint64(min(t.grown, protocol.MaxLead)))
		}
	}
}

// update tells the neighbours what they cannot infer: that the lineage has become established, or that this peer's
// length has left its steps behind, which matters to peers that are not adjacent to the fastest.
func (m *Machine) update() {
	const minChange, changeShare = 16, 16
	if length, known := m.family.length(m); known && m.Phase() != Joining {
		m.meetings.history.Place(m.now, length)
	}
	s, told := m.meetings.history.State(), &m.meetings.told
	inferred := told.Length + m.Steps() - min(told.Steps, m.Steps())
	due := s.Established != told.Established && m.config.OwnInitial || s.Untracked != told.Untracked ||
		s.Length > inferred+max(minChange, s.Length/changeShare) && m.degree() < len(m.config.Members)-1
	if !due || m.join != nil || m.fetch != nil {
		return
	}
	*told = m.Lineage()
	for _, peer := range m.meetings.peers() {
		if t := m.meetings.with[peer]; t.open() && t.joined.Compares {
			m.emit(consensus.Send{To: peer, Message: *told})
		}
	}
}

// Snapshots returns the estimates from which a joining peer can start, each with this peer's Lineage. It returns nil
// under recipe trickle, whose machines serve joining peers themselves.
func (m *Machine) Snapshots() []consensus.Snapshot {
	if m.join != nil {
		return nil
	}
	all := m.family.snapshots(m)
	for i := range all {
		all[i].Lineage = m.Lineage()
	}
	return all
}
