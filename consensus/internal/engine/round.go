package engine

import (
	"fmt"

	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

type round struct {
	number    uint64
	waitStart protocol.Time
	republish bool // the round has no block; the next Step begins with its publish
}

// Block is the local training of a round.
type Block struct {
	Number    uint64
	Began     protocol.Time
	Start     []float32 // the estimate from which it trains
	Requested int       // local steps
	Done      int       // local steps; set after UpdateRule.Apply

	position float64 // of Start
	moved    bool    // the estimate no longer equals Start
	cut      bool    // CutTrain was emitted
	batch    float64 // pooled data: the batch size relative to the normal one
}

// Round returns the current round, which is the number of rounds closed or skipped.
func (m *Machine) Round() uint64 { return m.round.number }

// Block returns the block in flight or, during a wait, the last one.
func (m *Machine) Block() Block { return m.block }

// BeginBlock starts a block from the current estimate. A policy calls it only after CancelBlock, or as a Coder.
func (m *Machine) BeginBlock() {
	m.phase = training
	if every := m.config.SaveEvery; every > 0 && m.now >= m.lastSave.Add(every) {
		m.lastSave = m.now
		m.Emit(protocol.Save{Round: m.Round()})
	}
	m.block = Block{Number: m.block.Number + 1, Began: m.now, Start: m.model.params, position: m.model.position}
	for _, n := range m.view.neighbours {
		n.rhythm.sinceOwn = 0
	}
	m.block.Requested = m.policy.Rule.Steps(m)
	train := protocol.Train{Block: m.block.Number, Params: m.model.params, Steps: m.block.Requested}
	if c, ok := m.policy.Rule.(Corrector); ok {
		train.Drift = c.Correction()
	}
	if m.divider != nil {
		train.Share = m.divider.Next(train.Steps)
		m.block.batch = train.Share.Batch
	} else if m.coder != nil {
		train.Share = m.coder.Assign(m)
	}
	m.Emit(train)
}

// CancelBlock discards the block in flight.
func (m *Machine) CancelBlock(reason string) {
	m.Emit(protocol.CancelTrain{Block: m.block.Number})
	m.Emit(protocol.Lost{Round: m.Round(), Steps: m.block.Requested, Reason: reason})
}

// CutBlock asks the trainer to end the block after its current local step.
func (m *Machine) CutBlock() {
	if !m.block.cut {
		m.block.cut = true
		m.Emit(protocol.CutTrain{Block: m.block.Number})
	}
}

// handleTrained applies the block, publishes and begins to wait.
func (m *Machine) handleTrained(done protocol.Trained) {
	if m.phase != training || done.Block != m.block.Number {
		m.ignore("", protocol.ReasonOldBlock)
		return
	}
	if len(done.Params) != len(m.model.params) {
		panic(fmt.Sprintf("consensus: trainer returned %d parameters for %d", len(done.Params), len(m.model.params)))
	}
	took := m.now.Sub(m.block.Began)
	if done.Step > 0 { // a shared step takes as long at a slow peer as at a fast one
		took = done.Course.Work
	}
	if m.endPause() || done.Untimed {
		took = 0
	}
	m.timing.recordBlock(took, done.Steps, m.policy.SteadyStep)
	m.model.loss = done.Loss
	m.shares = done.Step > 0
	if m.Joining() && len(m.replicas()) > 0 && !m.shares {
		m.finishJoin()
		m.Emit(protocol.Lost{Round: m.Round(), Steps: done.Steps, Reason: protocol.ReasonJoining})
		m.BeginBlock()
		return
	}
	m.startup.continueAlone()

	fault := m.guard.fallback.Check(done, m.block.Start, m.block.position, m.guard.peak)
	if fault == nil {
		m.policy.Rule.Apply(m, done)
		if m.coder == nil && &m.model.params[0] != &done.Params[0] { // scaling and corrections can diverge too
			fault = health.CheckBlock(0, m.model.params, m.guard.peak)
		}
	}
	if fault != nil {
		m.rollBack(*fault, done)
		return
	}
	if m.coder == nil {
		m.model.steps += uint64(done.Steps)
	}
	m.block.Done = done.Steps
	m.recordHealthyBlock(done)
	m.updateStragglers()
	if p, ok := m.policy.Rule.(Publisher); ok {
		p.Publish(m, done.Steps)
	} else {
		m.TryPublish(done.Steps, false)
	}
	if m.divider != nil {
		m.divider.Trained(took, done.Steps)
	}
	m.beginWait()
}

// Shares reports whether the last block was a step that the peers have taken together; see protocol.Trained.Step.
func (m *Machine) Shares() bool { return m.shares }

func (m *Machine) beginWait() {
	m.phase, m.round.waitStart = waiting, m.now
	m.policy.Wait.Begin(m)
}

// closeRound mixes and begins the next round.
func (m *Machine) closeRound() {
	m.runMix(false)
	if o, ok := m.policy.Rule.(MixObserver); ok {
		o.Mixed(m, &m.mix)
	}
	m.updateMomentum()
	m.round.number++
	if m.coder != nil {
		m.model.steps += uint64(m.policy.LocalSteps)
		m.adopt(m.Params()) // a straggler may never finish a block
	}
	for _, n := range m.view.neighbours {
		n.Inbox.dropBefore(m.Round())
	}
	if p, ok := m.policy.Rule.(RoundPlanner); ok && !p.PlanRound(m) {
		m.round.republish = true
		return
	}
	m.BeginBlock()
}

func (m *Machine) republish() {
	m.block.Requested, m.block.Done, m.round.republish = 0, 0, false
	m.Publish(0, false)
	m.beginWait()
}

// SkipTo moves the peer forward to a round without closing those before it.
func (m *Machine) SkipTo(round uint64) { m.round.number = max(m.round.number, round) }

// DeclineUntil is SkipTo, and also drops the messages for the skipped rounds. A neighbour that counts on this peer in
// one of them is sent a negative Intent: it may hold an estimate from before this peer was restored.
func (m *Machine) DeclineUntil(round uint64) {
	if round <= m.Round() {
		return
	}
	m.SkipTo(round)
	for _, n := range m.view.neighbours {
		for _, e := range n.Inbox {
			if n.Live && e.Round < round && e.Intent == Yes {
				m.SendIntent(n, e.Round, false)
			}
		}
		n.Inbox.dropBefore(round)
	}
}
