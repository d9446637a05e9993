package summing

import (
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// trainer is what a peer knows about its trainer besides the fields of its Status. Their conversation about a step is
//
//	Begin [Describe Begin] {Train Submit} (Apply [Give] | Load | Alone | Whole)
type trainer struct {
	asks      bool   // it waits for an instruction
	next      Head   // of the first sum that it has yet to apply; Status.At unless a copy waits for it
	clock     uint64 // see Begin
	gradients map[Range][]float32
	timing    timing
}

func (m *Machine) handleBegin(b Begin) {
	s, t := m.self, &m.trainer
	continues := s.Phase == Between && s.At.Chain != 0 && b.Probe != nil && b.Origin == 0 && b.Step == s.At.Step &&
		b.Offer.Size == s.Offer.Size
	if b.Offer.Size != s.Offer.Size {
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
	if continues {
		t.timing.beginStep(m.now)
	} else {
		s.At = Head{Step: b.Step, Depth: b.Depth}
		if b.Probe != nil && b.Origin != 0 {
			s.At.Chain = hash(b.Origin, b.Step, b.Depth)
		}
		m.restartLog(s.At)
	}
	if b.Probe != nil {
		s.Probe = b.Probe
		s.Probed = s.At.Chain
		for _, l := range m.links {
			m.compareData(l)
		}
	}
}

func (m *Machine) handleSubmit(e Submit) {
	s, t := m.self, &m.trainer
	t.asks = true
	if s.Phase != Working || len(e.Values) != s.Offer.Size || s.At.Chain == 0 { // sharing was suspended meanwhile
		m.instruct(Instruction{Action: Whole})
		m.forgetState()
		return
	}
	work := min(max(e.Work, 0), maxTime)
	t.gradients[s.Doing] = e.Values
	t.timing.endTask(m.now, work, s.Doing, s.Offer)
	s.Cost, s.Whole = t.timing.cost()
	s.Results = new(append(slices.Clone(items(s.Results)), Result{Range: s.Doing, Work: work, Faulty: e.Faulty}))
	s.Faulty = e.Faulty
	s.Spent = !e.Repeats || len(t.gradients) == maxTasks
	s.Doing = Range{}
	s.Phase = Waiting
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
	s.At = at
	s.Phase = Between
	s.Doing = Range{}
	s.Results = nil
	s.Spent = false
	m.trainer.gradients = map[Range][]float32{}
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
		m.restartLog(Head{})
		m.dropChunks()
		m.trainer.timing = timing{}
		m.self.Cost, m.self.Whole = m.trainer.timing.cost()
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

func (m *Machine) dropChunks() {
	for _, l := range m.group {
		l.queue = nil
		clear(l.inbox)
	}
}

func (m *Machine) instruct(i Instruction) {
	m.trainer.asks = false
	m.trainer.timing.instructed = m.now
	m.emit(i)
}

// answerTrainer gives a waiting trainer its next instruction, and reports whether there was one.
func (m *Machine) answerTrainer() bool {
	s, t := m.self, &m.trainer
	if !t.asks {
		return false
	}
	switch next, task := m.log.after(t.next), m.nextTask(); {
	case len(m.view.Peers) == 0 && s.At == s.Head && s.Results == nil:
		m.endStep(Head{Step: s.At.Step, Depth: s.At.Depth})
		m.restartLog(s.At)
		m.division = protocol.Division{}
		m.instruct(Instruction{Action: Alone})
	case s.At.Chain == 0:
		s.Phase = Between
		m.instruct(Instruction{Action: Describe})
	case task.Count > 0:
		s.Phase = Working
		s.Doing = task
		m.instruct(Instruction{Action: Train, Task: task})
	case m.copy.state != nil:
		m.endStep(t.next)
		m.instruct(Instruction{Action: Load, Head: t.next, State: m.copy.state})
		m.copy.state = nil
	case next.Entry != nil:
		m.apply(next)
	default:
		return false
	}
	return true
}

func (m *Machine) apply(r record) {
	m.trainer.next = r.head()
	m.endStep(r.head())
	m.checkFull()
	m.division = r.Plan.division(m.self.Offer)
	if r.Plan.partsOf(m.self.id) > 0 {
		m.copy.unused = 0
	}
	isBroken := func(chunk []float32) bool { return !vec.Finite(chunk) }
	gives := m.find(m.awaitsCopy) != nil && !slices.ContainsFunc(r.sum, isBroken)
	m.instruct(Instruction{Action: Apply, Head: r.head(), Sum: r.sum, Give: gives})
}

// nextTask returns what the trainer should train now, or the zero Range. A trainer without a task in the plan takes a
// spare one if its loop needs that, or to show that it is fit for the next plan.
func (m *Machine) nextTask() Range {
	s := m.self
	isIdle := s.Results == nil
	if s.At != s.Head {
		if isIdle && s.Offer.Eager {
			return Range{Count: smallestTask(s.Offer)}
		}
		return Range{}
	}
	leader := m.leader()
	if leader == nil || s.Spent {
		return Range{}
	}
	for _, t := range leader.Plan.Tasks {
		if t.Peer == s.id && m.trainer.gradients[t.Range] == nil {
			return t.Range
		}
	}
	isPlanned := len(leader.Plan.Tasks) > 0
	if isIdle && isPlanned && (s.Offer.Eager || s.Faulty || m.trainer.timing.isStale(m.now)) {
		return Range{Count: leader.Plan.Unit}
	}
	return Range{}
}

func smallestTask(o Offer) int {
	if o.Splits {
		return 1
	}
	return o.Parts() / o.MicroBatches
}

// division describes a plan for the user.
func (p *Plan) division(o Offer) protocol.Division {
	d := protocol.Division{Rows: p.Unit < o.Parts()/o.MicroBatches, Least: o.Parts()}
	d.Of = o.Parts() / p.Unit
	for _, id := range p.owners() {
		d.Peers++
		d.Least = min(d.Least, p.partsOf(id)/p.Unit)
		d.Most = max(d.Most, p.partsOf(id)/p.Unit)
	}
	return d
}
