package summing

// This file follows the audits of this peer's own trainer. audits.go has the leader's side.

import (
	"fmt"
	"math"
	"slices"

	"github.com/starling-ml/starling/internal/batches/audit"
	"github.com/starling-ml/starling/internal/batches/gradient"
)

// checks is what a peer knows about the audits of its trainer, besides the fields of its Status.
type checks struct {
	record      audit.Record
	unconfirmed []ID // the trainers that an audit must confirm before record.Unchecked is cleared
	isAudited   bool // an instruction of the current step has asked for a sample
	lengths     audit.Lengths
	refusal     string // why it must not train
}

// measuredBlocks is the number of a gradient's blocks that lengthOf reads.
const measuredBlocks = 64

// meetTrainer runs at each Begin. The audits of one process say nothing about the next.
func (m *Machine) meetTrainer(b Begin) {
	if b.Offer.Process != m.self.Offer.Process {
		m.self.Standing = audit.Standing{}
		m.self.Sample = nil
		m.trainer.checks = checks{record: m.trainer.checks.record, unconfirmed: m.trainer.checks.unconfirmed}
	}
	if b.Record != nil {
		m.trainer.checks.record = *b.Record
	}
}

// votesWhenIdle reports whether the trainer takes part in the audit of a plan even without a portion. For a regular
// one, it must not fall behind, unless it has contributed since its last.
func (m *Machine) votesWhenIdle(p *Plan) bool {
	s := m.self
	if p.Audit == NoAudit || !s.votes() {
		return false
	}
	keepsUp := s.Cost.Work.Times(float64(p.Unit)/float64(s.Offer.Parts())) <= m.fastestStep()
	return p.Audit == AuditAll || s.Offer.Audits == RepeatsPiece && (keepsUp || s.Standing.Spoiled != audit.Span{})
}

// auditFor returns Instruction.Audit for a task under a plan.
func (m *Machine) auditFor(p *Plan, isSpare bool) Scope {
	s := m.self
	if !s.votes() || s.Results != nil || isSpare && !m.votesWhenIdle(p) {
		return NoAudit
	}
	m.trainer.checks.isAudited = p.Audit != NoAudit
	return p.Audit
}

func (m *Machine) handleSample(e Sample) {
	s := m.self
	if m.current() == nil || s.Probe == nil {
		return
	}
	e.Weights = s.Probe.Weights
	s.Sample = &e.Sample
	s.Sampled = s.At.Chain
	s.AuditTook = min(m.now.Sub(m.trainer.timing.instructed), maxTime)
	if s.Offer.Audits == RepeatsPiece { // the task begins only now
		m.trainer.timing.instructed = m.now
	}
}

// noteData adds the fingerprint of a batch, and the division of its calls, to the trainer's sample.
func (m *Machine) noteData(data []float32, division uint32) {
	s := m.self
	if len(data) == 0 && division == 0 {
		return
	}
	var sample audit.Sample
	if s.Sample != nil && s.Sampled == s.At.Chain {
		sample = *s.Sample
	} else {
		s.AuditTook = 0
	}
	sample.Data = data
	sample.Division = division
	s.Sample = &sample
	s.Sampled = s.At.Chain
}

// isOutlier takes note of the length of a task's gradient, and returns Result.Outlier.
func (m *Machine) isOutlier(d *draft, task Range) bool {
	length := m.lengthOf(d) / math.Sqrt(float64(task.Count)) // the noise of the parts adds up like that
	if !m.self.votes() || !(length <= math.MaxFloat32) {
		return false
	}
	surprise := m.trainer.checks.lengths.Add(length)
	m.self.Standing.Surprise = max(m.self.Standing.Surprise, surprise)
	return surprise == audit.Outlier
}

// lengthOf returns the length of some evenly spaced blocks of a gradient.
func (m *Machine) lengthOf(d *draft) float64 {
	chunks, size := m.chunks(), m.self.Offer.Coded
	if size == 0 { // the last value of a Replica is its loss
		size = m.self.Offer.Size - 1
	}
	var values [gradient.Block]float32
	var sum float64
	stride := (size/gradient.Block/measuredBlocks | 1) * gradient.Block
	for first := 0; first < size; first += stride {
		chunk, at := chunks.shape(first/chunks.size), first%chunks.size
		block := chunk.Slice(at, min(gradient.Block, size-first))
		data := d.chunks[first/chunks.size][chunk.Slice(0, at).Bytes(d.bits):]
		gradient.Decode(values[:], block, gradient.Vector{Bits: d.bits, Data: data})
		for _, v := range values[:block.Size] {
			sum += float64(float64(v) * float64(v))
		}
	}
	return math.Sqrt(sum)
}

// judgeTrainer runs before the trainer applies a sum.
func (m *Machine) judgeTrainer(e *Entry) {
	s := m.self
	s.Standing = s.standingAfter(e, m.trainer.checks.isAudited)
	s.Sample = nil
	m.recordSum(e)
}

// standingAfter returns the standing that a sum gives a trainer which has yet to apply it.
func (l *link) standingAfter(e *Entry, isAudited bool) audit.Standing {
	s := l.Standing
	f, hasTerm := e.Review.judge(l.id, l.sampleAt(e.Parent)), e.Plan.partsOf(l.id) > 0
	if hasTerm {
		s.Spoiled = s.Spoiled.Union(audit.Span{First: e.Parent.Step + 1, Last: e.Parent.Step + 1})
	}
	if isAudited || f.Outcome != audit.Unknown {
		s.Note(f, e.Review.IsBinding)
	}
	if !hasTerm && slices.ContainsFunc(items(l.Results), func(r Result) bool { return r.Outlier }) {
		s.Suspect()
	}
	return s
}

// sampleAt returns the trainer's sample for the sum that follows a head, or nil.
func (l *link) sampleAt(h Head) *audit.Sample {
	if l.Sampled != h.Chain {
		return nil
	}
	return l.Sample
}

func (m *Machine) recordSum(e *Entry) {
	r := &m.trainer.checks.record
	if e.Review.Compared > 1 {
		r.Audits++
	}
	m.countUnchecked(e)
	r.IsDeclared = r.IsDeclared || m.self.Offer.Declares && e.Plan.division(m.self.Offer).Rows
	r.IsDoubted = e.Review.IsDisputed
	for _, l := range m.group {
		r.IsDoubted = r.IsDoubted || l.Standing.Fault.Outcome == audit.Differs && l.Standing.IsDoubted()
		if l.Standing.IsExcluded() {
			r.HasFailed = true
			r.Spoiled = r.Spoiled.Union(l.Standing.Spoiled)
		}
	}
}

// countUnchecked updates Record.Unchecked. An audit says nothing about the sums of a trainer that has left before it.
func (m *Machine) countUnchecked(e *Entry) {
	c := &m.trainer.checks
	if c.record.Unchecked == 0 {
		c.unconfirmed = nil
	}
	if !e.Review.IsChecked && !e.Review.AllAgree {
		c.record.Unchecked++
		isNew := func(id ID) bool { return !slices.Contains(c.unconfirmed, id) }
		c.unconfirmed = append(c.unconfirmed, filter(e.Plan.workers(), isNew)...)
	}
	c.unconfirmed = slices.DeleteFunc(c.unconfirmed, func(id ID) bool {
		l := m.peer(id)
		return e.Review.AllAgree && slices.Contains(e.Plan.Members, id) || l != nil && l.Standing.Best == audit.Agrees
	})
	if e.Review.AllAgree && len(c.unconfirmed) == 0 {
		c.record.Unchecked = 0
	}
}

// checkFounders refuses a run whose first audit shows no model to be the right one. Each peer decides that by itself.
func (m *Machine) checkFounders() {
	const leastVoters = 3 // of two, the speaker is right
	if !m.sampleOf(m.self).HasGradient() || m.find(func(l *link) bool { return l.Standing.Tries > 0 }) != nil {
		return
	}
	voters := filter(m.group, (*link).votes)
	samples := make([]*audit.Sample, len(voters))
	for i, l := range voters {
		samples[i] = m.sampleOf(l)
	}
	if len(voters) < leastVoters || slices.Contains(samples, nil) {
		return
	}
	var last audit.Finding
	areAllOpposed := true
	for i, l := range voters {
		f, isOpposed := audit.Opposition(samples[i], samples)
		areAllOpposed = areAllOpposed && isOpposed
		last = f
		// If only its gradient differs, it has the model of the others, and a fault.
		if l.Speaks && isOpposed && f.Subject != audit.Gradient {
			m.trainer.checks.refusal = fmt.Sprintf("the first host differs from most others: %v; %s", f, alikeHosts)
		}
	}
	if areAllOpposed {
		m.trainer.checks.refusal = fmt.Sprintf("each of the %d hosts differs from most others: %v; %s",
			len(voters), last, alikeHosts)
	}
}

const alikeHosts = "give all hosts the same script, model files and libraries, and run starling selftest on each"

// whyStop returns why the trainer must not go on, or "".
func (m *Machine) whyStop() string {
	s := m.self
	mayTrain := func(l *link) bool { return l.Training && !l.Standing.IsExcluded() }
	isLast := len(m.group) > len(m.view.Peers) && m.find(mayTrain) == nil
	if s.Standing.IsExcluded() && isLast && s.At == s.Head && m.source() == nil {
		return fmt.Sprintf("only this peer is left, and it has failed its audits: %v; start the other peers again",
			s.Standing.Fault)
	}
	return m.trainer.checks.refusal
}

// overflowOf returns Instruction.Overflow.
func (m *Machine) overflowOf(r record) Overflow {
	s := m.self
	switch {
	case s.Offer.Scales && s.Results != nil && s.Faulty && m.isFinite(r):
		return OwnOverflow
	case !s.Offer.Scales && m.find(func(l *link) bool { return l.Offer.Scales }) != nil && !m.isFinite(r):
		return OthersOverflow
	}
	return ""
}
