package exchange

import (
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

// training is the progress of local training.
type training struct {
	block    uint64
	inFlight bool
	began    protocol.Time
	lastSave protocol.Time

	steps    uint64
	blocks   uint64 // since the machine started
	lastBusy uint64 // blocks at the last turn with a task other than a check
	loss     float32
	stepTime health.StepTime
	slow     bool
	shares   bool              // the last block was a shared step
	onDevice bool              // a turn with tasks waits for an accelerator
	worth    float64           // see protocol.Trained.ExchangeWorth
	readable bool              // see protocol.Device.Readable
	slowed   protocol.Duration // see protocol.Device.Slowed

	blockAdvance float64 // protocol.Trained.Advance of the last block with steps
	trained      float64 // the sum of all
	saved        float64 // see protocol.Trained.Saved

	failures  health.Failures
	stability protocol.Stability // of the last block

	clock
}

// maxOutlier bounds a sample relative to the mean step time, so that a pause does not make a peer a straggler.
const maxOutlier = 8

func (m *Machine) blockTime() protocol.Duration {
	return protocol.Duration(min(float64(m.stepTime.Mean)*float64(m.config.LocalSteps), float64(health.MaxStepTime)))
}

func (m *Machine) beginBlock() {
	m.block, m.inFlight, m.began = m.block+1, true, m.now
	m.turn.due = true
	if every := m.config.SaveEvery; every > 0 && m.now >= m.lastSave.Add(every) {
		m.lastSave = m.now
		m.emit(protocol.Save{Round: m.round})
	}
	m.emit(protocol.Train{Block: m.block, Steps: m.config.LocalSteps})
}

func (m *Machine) cancelBlock() {
	if m.inFlight {
		m.inFlight = false
		m.emit(protocol.CancelTrain{Block: m.block})
	}
}

func (m *Machine) handleTrained(done protocol.Trained) {
	if !m.inFlight || done.Block != m.block {
		m.ignore("", protocol.ReasonOldBlock)
		return
	}
	m.inFlight = false
	m.saved = done.Saved
	m.stability = done.Stability
	if fault := health.CheckBlock(done.Loss, nil, 1); fault != nil {
		m.diverge(*fault, done.Steps)
		m.refetch()
		return
	}
	m.steps, m.blocks, m.loss = m.steps+uint64(done.Steps), m.blocks+1, done.Loss
	m.onDevice, m.readable, m.worth = done.Device.Asynchronous, done.Device.Readable, done.ExchangeWorth
	m.slowed = done.Device.Slowed
	m.failures.Healthy()
	if done.Steps > 0 { // a peer that waits for others to start takes turns without steps
		m.tick()
		m.advanceAll(done.Advance)
		m.noteSharing(done.Step)
	}
	took := m.now.Sub(m.began)
	if done.Step > 0 && done.Course.Work > 0 { // a shared step takes as long at a slow peer as at a fast one
		took = done.Course.Work
	}
	if !done.Untimed && done.Steps > 0 {
		m.stepTime.AddAtMost((took+done.Device.Queued)/protocol.Duration(done.Steps), maxOutlier)
	}
	m.followLoss()
	for _, n := range m.neighbours {
		if timesItsAsks := m.slowerThan(n) || m.stepTime.Samples == 1; timesItsAsks {
			m.sendStatus(n)
		}
	}
	m.updateStragglers()
	m.budget.refill(m.allowedPause(), m.exchangeCost(), m.layout.Count, m.slots())
	m.expire()
	m.turn.steps, m.turn.afterBlock = done.Steps, true
	if !m.turn.open() {
		m.plan()
	}
}

// noteSharing takes protocol.Trained.Step. Peers that share steps have one model, so they exchange no fragments.
func (m *Machine) noteSharing(step float64) {
	if m.shares = step > 0; !m.shares {
		return
	}
	m.placeAll(step)
	m.dropPromises(func(*promise) bool { return true })
	for i := range m.fragments {
		if a := m.fragments[i].ask; a != nil {
			m.cancelAsk(a)
		}
	}
}

// stalled reports whether a block and its turn take far longer than usual, as when a script evaluates its model.
func (m *Machine) stalled() bool {
	return m.phase == protocol.PhaseTraining && m.now.Sub(m.began) > health.MinTimeout+maxOutlier*m.blockTime()
}

// diverge reports a divergence, and stops the peer if it was the last try.
func (m *Machine) diverge(d protocol.Diverged, steps int) {
	if m.stability == protocol.AsWritten { // a script must not fail because of the gain
		m.failures.Add()
	}
	m.stability = protocol.AsWritten
	d.Steps, d.Tries = m.steps+uint64(steps), m.failures.Tries()
	if m.phase == protocol.PhaseFinishing {
		d.Tries = 0
	}
	m.stopped = d.Tries == 0
	m.emit(protocol.Lost{Round: m.round, Steps: steps, Reason: protocol.ReasonDiverged})
	m.emit(d)
}
