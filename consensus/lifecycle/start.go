package lifecycle

import (
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/job"
	"github.com/starling-ml/starling/consensus/lineage"
	"github.com/starling-ml/starling/consensus/protocol"
)

// firstStep holds the first block until enough peers are ready and, in a run with a clock, until the neighbours have
// said how far the run is. Meanwhile the recipe gets blocks without steps, so that it serves joining peers.
type firstStep struct {
	over    bool
	begun   bool // a checkpoint or a neighbour has shown that the run has begun; its other peers may never return
	held    *consensus.Train
	since   consensus.Time // when the recipe began it
	contact consensus.Time // when to stop waiting for the neighbours' positions; 0: no block was held yet
	next    consensus.Time // of the next check
	idled   bool           // the recipe has had a block without steps
	delayed uint64         // the block that was held, whose duration says nothing
	told    consensus.Holding
}

func (s *firstStep) hold(block consensus.Train, now consensus.Time) {
	if s.held, s.since = &block, now; s.contact == 0 {
		s.contact, s.next = now.Add(job.ContactTimeout), now
	}
}

// noteModel learns from a model that the peer takes whether the run has begun. The donor may finish before the two are
// linked, and no neighbour would then say so.
func (s *firstStep) noteModel(model consensus.Lineage) {
	s.begun = s.begun || model.Final || lineage.TrainedTogether(model)
}

func (s *firstStep) wake() consensus.Time {
	if s.held == nil {
		return consensus.Never
	}
	return s.next
}

// continueStart runs after every event.
func (m *Machine) continueStart() {
	s := &m.start
	if s.held == nil {
		return
	}
	holding, polled := m.readiness(), m.now >= s.next
	if polled {
		s.next = m.now.Add(health.PollInterval)
	}
	m.tell(holding)
	// A peer that has waited with the initial model begins with its first neighbour. A short run could end before its
	// other links are up.
	waitIsOver := holding.Needed > 1 && m.neighbourTrains()
	beginsTogether := waitIsOver && m.Steps() == 0
	s.begun = s.begun || waitIsOver
	switch block := *s.held; {
	case holding.Ready < holding.Needed:
		s.contact = m.now.Add(job.ContactTimeout)
		if polled && (m.fragmented || !s.idled || m.family.mustPublish(m)) {
			m.idle()
		}
	case !beginsTogether && m.now < s.contact && m.awaitsPositions():
		// A member may open its links only when it has this peer's initial model.
		if polled && m.config.OwnInitial && !m.linkedToAll() && m.family.mustPublish(m) {
			m.idle()
		}
	default:
		if s.over, s.held = true, nil; m.job != nil {
			m.job.Begun()
		}
		if m.now > s.since {
			s.delayed = block.Block
		}
		if m.LimitReached(m.now) == "" {
			m.beginBlock(block)
			m.emit(m.block)
		}
	}
}

// idle ends the held block without steps.
func (m *Machine) idle() {
	block := m.start.held
	m.start.held, m.start.idled = nil, true
	m.forward(consensus.Trained{Block: block.Block, Params: block.Params, Untimed: true})
	if m.family.mustPublish(m) {
		m.start.next = m.now // a joining peer that finds no state meanwhile may keep its own initial model
	}
}

// tell emits Holding if it has changed. Only a peer that has had to wait reports that all are ready.
func (m *Machine) tell(h consensus.Holding) {
	told := &m.start.told
	if told.Ready >= told.Needed && h.Ready >= h.Needed ||
		h.Ready == told.Ready && h.Needed == told.Needed && slices.Equal(h.Missing, told.Missing) {
		return
	}
	*told = h
	m.emit(h)
}

// neededPeers returns how many peers begin the run: the highest number that this peer or a neighbour asks for.
func (m *Machine) neededPeers() int {
	if m.start.begun {
		return 1
	}
	needed := m.config.MinPeers
	if m.job != nil {
		for _, p := range m.job.Neighbours {
			needed = max(needed, p.Awaits)
		}
	}
	return max(needed, 1)
}

// readiness counts the members that are ready. A neighbour is ready once it is linked and has the model; of the other
// members, the peer knows only that they have declared theirs. If a neighbour trains, the run has begun.
func (m *Machine) readiness() consensus.Holding {
	h := consensus.Holding{Needed: m.neededPeers()}
	if h.Needed == 1 || m.neighbourTrains() {
		h.Ready = h.Needed
		return h
	}
	for _, peer := range m.adjacent() {
		if p, linked := m.neighbours.progress[peer]; !linked || m.fragmented && !p.hasModel {
			h.Missing = append(h.Missing, peer)
		}
	}
	if h.Ready = min(max(len(m.config.Members), 1)-len(h.Missing), h.Needed); h.Ready == h.Needed {
		h.Missing = nil
	}
	return h
}

func (m *Machine) neighbourTrains() bool {
	if m.job == nil {
		for _, peer := range m.adjacent() {
			if m.neighbours.progress[peer].stepTime > 0 {
				return true
			}
		}
		return false
	}
	for _, p := range m.job.Neighbours {
		if p.Stage > protocol.StageWaiting {
			return true
		}
	}
	return false
}

func (m *Machine) linkedToAll() bool {
	return !slices.ContainsFunc(m.adjacent(), func(peer consensus.Peer) bool {
		_, linked := m.neighbours.progress[peer]
		return !linked
	})
}

// awaitsPositions reports whether some neighbour may yet say how far the run is.
func (m *Machine) awaitsPositions() bool {
	return m.job != nil && (!m.linkedToAll() || m.awaitsReport() || m.job.ExpectsOthers())
}

// awaitsReport reports whether a linked neighbour that has a clock has not sent its position yet.
func (m *Machine) awaitsReport() bool {
	for _, p := range m.job.Neighbours {
		if p.Stage == 0 {
			return true
		}
	}
	return false
}
