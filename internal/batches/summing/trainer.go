package summing

import (
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/gradient"
)

// trainer is what a peer knows about its trainer besides the fields of its Status. Their conversation about a step is
//
//	Begin [Describe Begin] {Train {Sample | Part} Submit} (Apply [Give] | Load | Alone | Whole | Stop)
type trainer struct {
	asks      bool   // it waits for an instruction
	next      Head   // of the first sum that it has yet to apply; Status.At unless a copy waits for it
	clock     uint64 // see Begin
	gradients map[Range]*draft
	order     []int         // to which their ranges refer
	cuts      []Task        // of the plan of its first task in this step
	exchange  *exchange     // for which it waits, or nil
	applied   gradient.Bits // the code of its last sum
	hasLoaded bool          // its last instruction was Load
	gives     bool          // its last instruction has asked for its state, of which some has yet to come
	usage     Usage         // including the current step
	sums      Sums
	timing    timing
	solo      solo
	checks    checks

	lacksState bool // it has begun after the first step without the run's state, and the head has not moved since
}

func (m *Machine) handleBegin(b Begin) {
	s, t := m.self, &m.trainer
	m.dropOutputs(b.Step)
	if m.continuesSolo(b) { // its status stays the same
		t.asks = true
		return
	}
	m.judgeGain(b)
	m.meetTrainer(b)
	continues := s.Phase == Between && s.At.Chain != 0 && b.Probe != nil && b.Origin == 0 && b.Step == s.At.Step &&
		b.Offer.Shape == s.Offer.Shape
	if b.Offer.Shape != s.Offer.Shape {
		m.dropChunks()
	}
	if b.Offer.Parts() != s.Offer.Parts() {
		m.resign()
	}
	m.endStep(s.At)
	s.Offer = b.Offer
	s.Phase = Waiting
	t.asks = true
	t.clock = b.Clock
	m.accountCopies(b.Copies)
	if s.Sizes = b.Sizes; b.Sizes != nil {
		t.timing.addBatch(b.Sizes)
		s.Speed = t.timing.speed(s.Offer)
	}
	if continues {
		t.timing.beginStep(m.now, b)
		m.checkFull() // a solo may have ended before its first step
	} else {
		s.At = b.head()
		m.restartLog(s.At)
		t.lacksState = b.Depth == 0 && b.Step > 0
	}
	if b.Probe != nil {
		s.Probe = b.Probe
		s.Probed = s.At.Chain
		for _, l := range m.links {
			m.compareData(l)
		}
	}
}

// head returns the state of a trainer that does not continue from its last instruction.
func (b Begin) head() Head {
	h := Head{Step: b.Step, Depth: b.Depth}
	if b.Moments {
		h.Depth = max(h.Depth, 1)
	}
	if b.Probe != nil && b.Origin != 0 {
		h.Chain = hash(b.Origin, h.Step, h.Depth)
	}
	return h
}

// detach takes the peer out of the coming sums. It still serves those in its log.
func (m *Machine) detach() {
	m.endStep(m.self.At)
	m.resign()
	m.cancelCopy()
	m.self.Phase = Absent
	m.trainer.asks = false
}

// endStep records that the trainer goes on to a state.
func (m *Machine) endStep(at Head) {
	s := m.self
	if len(m.trainer.gradients) > 0 && at.Step <= s.At.Step { // it may train the same ranges again
		s.Edition++
	}
	m.endSolo()
	s.At = at
	s.Phase = Between
	s.Doing = Range{}
	s.Results = nil
	s.Spent = false
	s.Order = 0
	m.trainer.order = nil
	m.trainer.cuts = nil
	m.trainer.checks.isAudited = false
	m.trainer.gradients = map[Range]*draft{}
}

// suspend makes the trainer take whole batches. obstacle is empty if the peer has stopped training.
func (m *Machine) suspend(obstacle string) {
	if m.trainer.asks {
		m.division = protocol.Division{Obstacle: obstacle}
		m.instruct(Instruction{Action: Whole, OwnData: obstacle == OtherData})
	}
	if obstacle == "" {
		m.detach()
		return
	}
	if m.self.Head.Chain != 0 {
		m.verdict.gain = gainTrial{began: m.now, step: m.self.Head.Step, whole: m.fastestStep()}
		m.self.WantsSolo = ""
		m.restartLog(Head{})
		m.dropChunks()
		m.dropSamples()
		m.trainer.timing = timing{}
		m.self.Speed = Speed{}
	}
	m.forgetState()
}

// forgetState follows a step that is no sum. The peer's status then stays the same, and so is not sent again.
func (m *Machine) forgetState() {
	if m.self.Phase != Absent {
		m.endStep(Head{})
		m.restartLog(Head{})
	}
}

// dropChunks keeps the fillers and their sample, because peers begin at different times.
func (m *Machine) dropChunks() {
	clear(m.self.inbox)
	m.deliveries = nil
	for _, l := range m.links {
		l.queue = filter(l.queue, isFiller)
		clear(l.inbox)
	}
}

func (m *Machine) instruct(i Instruction) {
	m.trainer.asks = false
	m.trainer.hasLoaded = i.Action == Load
	m.trainer.gives = i.Give
	m.trainer.timing.instructed = m.now
	m.countInstruction(i.Action)
	m.emit(i)
}

// answerTrainer gives a waiting trainer its next instruction, and reports whether there was one.
func (m *Machine) answerTrainer() bool {
	s, t := m.self, &m.trainer
	if !t.asks {
		return false
	}
	if why := m.whyStop(); why != "" {
		m.instruct(Instruction{Action: Stop, Why: why})
		m.detach()
		return true
	}
	task, plan := m.nextTask()
	awaitsLink := s.Hold != 0 || m.awaitsPiece() // a step outside the log would make the state useless
	switch next := m.log.after(t.next); {
	case t.solo != solo{} && m.rests():
		return false
	case t.solo != solo{}:
		m.instructSolo()
	case len(m.view.Peers) == 0 && s.At == s.Head && s.Results == nil && !awaitsLink:
		m.endStep(Head{Step: s.At.Step, Depth: s.At.Depth})
		m.restartLog(s.At)
		m.division = protocol.Division{}
		m.instruct(Instruction{Action: Alone})
	case s.At.Chain == 0:
		s.Phase = Between
		m.instruct(Instruction{Action: Describe})
	case task.Count > 0:
		m.beginTask(task, plan)
	case m.copy.state != nil:
		m.endStep(t.next)
		m.instruct(Instruction{Action: Load, Head: t.next, Offset: m.copy.taken, State: m.copy.state})
		m.copy.state = nil
	case next.Entry != nil:
		m.apply(next)
	default:
		return false
	}
	return true
}

func (m *Machine) apply(r record) {
	overflow := m.overflowOf(r)
	m.judgeTrainer(r.Entry)
	m.trainer.next = r.head()
	m.endStep(r.head())
	m.checkFull()
	m.division = r.Plan.division(m.self.Offer)
	if r.Plan.partsOf(m.self.id) > 0 {
		m.copy.unused = 0
	} else if r.head().Step%maxRecords == 0 { // nothing else would show that its link has become faster
		for _, l := range m.links {
			l.filled = false
		}
	}
	m.accountStep(&r.Plan)
	m.beginSolo(r.Plan.Solo)
	m.instruct(Instruction{
		Action: Apply, Head: r.head(), Give: m.prepareGive(r), Closing: r.Plan.Closing,
		Bits: r.Plan.Bits, Shape: m.self.Offer.Shape, Sum: r.sum, Record: new(m.trainer.checks.record), Overflow: overflow,
		Cuts: m.cutsOf(r.Plan.Cuts),
	})
}

func (m *Machine) isFinite(r record) bool {
	for i, data := range r.sum {
		if v := (gradient.Vector{Bits: r.Plan.Bits, Data: data}); !v.Finite(m.chunks().shape(i)) {
			return false
		}
	}
	return true
}

// division describes a plan for the user.
func (p *Plan) division(o Offer) protocol.Division {
	d := protocol.Division{Rows: p.Unit < o.Parts()/o.MicroBatches, Least: o.Parts()}
	d.Of = o.Parts() / p.Unit
	for _, id := range p.workers() {
		d.Peers++
		d.Least = min(d.Least, p.partsOf(id)/p.Unit)
		d.Most = max(d.Most, p.partsOf(id)/p.Unit)
	}
	return d
}
