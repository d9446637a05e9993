package summing

// This file follows a trainer's task from its instruction to its gradient.

import (
	"cmp"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/gradient"
	"github.com/starling-ml/starling/internal/batches/stepcost"
)

// draft is the gradient of a task, as far as the trainer has sent it. It lacks its last chunk until Submit.
type draft struct {
	bits   gradient.Bits
	chunks [][]byte
	rest   []byte // the beginning of the next chunk
	bytes  int    // in all of those

	last protocol.Time // when the last of them arrived
	held float64       // the sum of the times from their arrival to then

	load    stepcost.Load
	isWhole bool // the task has whole micro-batches with their padding
}

// nextTask returns what the trainer should train now and under which plan, or the zero Range. A trainer without a task
// in the plan takes a spare one if its loop needs that, or to show that it is fit for the next plan, or to vote.
func (m *Machine) nextTask() (Range, *Plan) {
	s := m.self
	isIdle := s.Results == nil
	if s.At != s.Head {
		if isIdle && s.Offer.Eager && m.trainer.timing.isStale(m.now) { // else its loop trains without submitting
			return Range{Count: smallestTask(s.Offer)}, m.planOfLagging()
		}
		return Range{}, nil
	}
	if isIdle && s.Offer.Eager && s.Offer.Repeats && m.awaitsPiece() { // else its loop trains after the transfer
		return Range{Count: smallestTask(s.Offer)}, m.planOfLagging()
	}
	leader := m.leader()
	if leader == nil || s.Spent {
		return Range{}, nil
	}
	p := leader.Plan
	for _, t := range p.Tasks {
		if t.Peer == s.id && (m.trainer.gradients[t.Range] == nil || s.Order != orderID(p.Order)) {
			return t.Range, p
		}
	}
	isDivided := len(p.Tasks) > 0 || len(p.Terms) > 0 // a new leader has no tasks for the results that it finds
	switch mustVote := m.votesWhenIdle(p); {
	case !isIdle || !isDivided:
	case mustVote && s.Offer.Audits == TrainsWhole:
		return Range{Count: s.Offer.Parts()}, p
	case mustVote || s.Offer.Eager || s.Faulty || m.trainer.timing.isStale(m.now):
		return Range{Count: p.Unit}, p
	}
	return Range{}, nil
}

// planOfLagging stands for the plan of a sum that is in the log already.
func (m *Machine) planOfLagging() *Plan {
	next := m.log.after(m.trainer.next)
	return &Plan{Bits: cmp.Or(m.trainer.applied, gradient.Exact), Closing: next.Entry != nil && next.Plan.Closing}
}

func smallestTask(o Offer) int {
	if o.Splits {
		return 1
	}
	return o.Parts() / o.MicroBatches
}

// orderID returns Status.Order.
func orderID(order []int) (id uint64) {
	for _, part := range order {
		id = hash(id, uint64(part))
	}
	return id
}

func (m *Machine) beginTask(task Range, p *Plan) {
	s, t := m.self, &m.trainer
	if s.Results != nil && s.Order != orderID(p.Order) { // the ranges of another leader have meant other rows
		clear(t.gradients)
		s.Results = nil
		s.Edition++
	}
	t.order = p.Order
	if s.Results == nil {
		t.cuts = p.Cuts
	}
	s.Order = orderID(p.Order)
	s.Phase = Working
	s.Doing = task

	i := Instruction{Action: Train, Task: task, Bits: max(p.Bits, s.minBits()), Shape: s.Offer.Shape}
	i.Closing = p.Closing
	i.Cuts = m.cutsOf(p.Cuts)
	i.Spare = !slices.Contains(p.Tasks, Task{Peer: s.id, Range: task})
	i.Audit = m.auditFor(p, i.Spare)
	batch, grain := m.batchOf(s), s.Offer.Parts()/s.Offer.MicroBatches
	d := &draft{bits: i.Bits, load: s.trainer().RangeLoad(batch, task.First, task.Count)}
	if len(p.Order) > 0 {
		i.Trims = p.Unit < grain
		i.Calls, d.load = s.trainer().Calls(batch, stepcost.Rows(p.Order, task.First, task.Count), i.Trims)
	}
	d.isWhole = !i.Trims && d.load.Parts == d.load.Calls*grain
	t.gradients[task] = d
	m.instruct(i)
}

// batchOf returns the batch that a peer's trainer has begun.
func (m *Machine) batchOf(l *link) stepcost.Batch {
	b := stepcost.Batch{Parts: l.Offer.Parts(), Sizes: l.Sizes}
	if b.Sizes != nil {
		b.Usual = cmp.Or(m.trainer.timing.usual, float64(b.Sizes.Total()))
	}
	return b
}

// current returns the draft of the trainer's task, or nil if sharing has been suspended since that began.
func (m *Machine) current() *draft {
	if m.self.Phase != Working || m.self.At.Chain == 0 {
		return nil
	}
	return m.trainer.gradients[m.self.Doing]
}

func (m *Machine) handlePart(p Part) {
	d := m.current()
	if d == nil {
		return
	}
	if p.Again {
		*d = draft{bits: d.bits, load: d.load, isWhole: d.isWhole}
		m.self.Edition++
	}
	if d.arrive(m.now, len(p.Data)); d.bytes < m.self.Offer.Bytes(d.bits) { // else Submit fails
		d.extend(p.Data, m.chunks())
	}
}

func (d *draft) arrive(now protocol.Time, bytes int) {
	d.held += float64(float64(d.bytes) * float64(now.Sub(d.last)))
	d.last = now
	d.bytes += bytes
}

// span returns the time over which its bytes would have arrived at an even pace, to be as early on average.
func (d *draft) span() protocol.Duration { return protocol.Duration(2 * d.held / float64(d.bytes)) }

// extend copies only the chunks that have arrived in several parts.
func (d *draft) extend(data []byte, c chunking) {
	for len(data) > 0 {
		size := c.shape(len(d.chunks)).Bytes(d.bits)
		taken := min(size-len(d.rest), len(data))
		if d.rest == nil {
			d.rest = data[:taken:taken]
		} else {
			d.rest = append(d.rest, data[:taken]...)
		}
		data = data[taken:]
		if len(d.rest) == size {
			d.chunks = append(d.chunks, d.rest)
			d.rest = nil
		}
	}
}

func (m *Machine) handleSubmit(e Submit) {
	s, t, d := m.self, &m.trainer, m.current()
	t.asks = true
	if d == nil || len(e.Data) == 0 || d.bytes+len(e.Data) != s.Offer.Bytes(d.bits) {
		m.instruct(Instruction{Action: Whole})
		m.forgetState()
		return
	}
	d.arrive(m.now, len(e.Data))
	d.extend(e.Data, m.chunks())
	r := Result{Range: s.Doing, Work: min(max(e.Work, 0), maxTime), Faulty: e.Faulty}
	r.Took = min(max(m.now.Sub(t.timing.instructed), r.Work), maxTime)
	r.Outlier = !e.Faulty && m.isOutlier(d, s.Doing)
	m.noteData(e.Batch, e.Division)
	if e.Whole {
		d.load = s.trainer().RangeLoad(m.batchOf(s), 0, s.Offer.Parts())
		d.isWhole = true
	}
	t.timing.addLone(e.Lone)
	t.timing.notePasses(e.Passes)
	task := timedTask{Load: d.load, work: r.Work, sending: d.span(), reading: min(max(e.Reading, 0), r.Work)}
	t.timing.endTask(m.now, task, d.isWhole, s.Offer)
	s.Speed = t.timing.speed(s.Offer)
	s.Results = new(append(slices.Clone(items(s.Results)), r))
	s.Faulty = e.Faulty
	s.Spent = !e.Repeats || len(t.gradients) == maxTasks
	s.Doing = Range{}
	s.Phase = Waiting
}
