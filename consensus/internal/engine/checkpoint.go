package engine

import (
	"fmt"
	"iter"

	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

// State returns the state for a checkpoint. Its vectors are shared with the machine.
func (m *Machine) State() protocol.State {
	m.disown()
	t := m.timing
	s := protocol.State{
		Now: m.now, Epoch: m.Epoch(), Round: m.Round(), Seq: m.Seq(), Block: m.block.Number, Steps: m.Steps(),
		Loss: m.Loss(), Slow: t.slow, Join: m.Joining(), Saved: m.lastSave, Position: m.Position(),
		Step: t.Step, Timed: t.Samples, Send: t.Send, Mix: t.Mix, Whole: t.denseSend,
		Influence: m.influence.own, Influenced: -1, MixPeriod: m.influence.period,
		Vectors: map[string][]float32{"estimate": m.Params()},
	}
	if m.phase == restored {
		s.Now = m.startup.checkpointTime
	}
	if m.influence.counted {
		s.Influenced = m.influence.lastMix
	}
	s.Last = saveEstimate(&s, "last", m.uplink.last)
	s.SetVector("momentum", m.model.momentum)
	for _, n := range m.view.neighbours {
		s.Neighbours = append(s.Neighbours, n.save(&s))
	}
	if m.divider != nil {
		s.Division = m.divider.Save()
	}
	if c, ok := m.policy.Rule.(Checkpointer); ok {
		c.Save(m, &s)
	}
	return s
}

// Restore returns a machine that resumes from s at the first Wake. The vectors of s must have the model's length.
func Restore(c Config, p Policy, s protocol.State) *Machine {
	c.Join = c.Join || s.Join
	m := build(c, p)
	m.phase, m.startup.checkpointTime, m.lastSave = restored, s.Now, s.Saved
	m.adopt(s.Vectors["estimate"])
	m.model.position = s.Position
	m.round.number, m.model.steps, m.model.loss = s.Round, s.Steps, s.Loss
	m.block.Number = max(s.Block, 1) - 1 // BeginBlock repeats the block
	m.timing = Timing{
		Step: min(s.Step, health.MaxStepTime), Samples: max(s.Timed, 0),
		Send: s.Send, Mix: s.Mix, denseSend: s.Whole, slow: s.Slow,
	}
	m.influence = influence{own: s.Influence, lastMix: s.Influenced, counted: s.Influenced >= 0, period: s.MixPeriod}
	m.uplink = uplink{seq: s.Seq}
	if !s.Last.Last { // sending a handover again would make the neighbours drop this peer
		m.uplink.last = loadEstimate(s, "last", s.Last)
	}
	if p.Momentum > 0 {
		m.model.momentum = s.Vectors["momentum"]
	}
	for n, saved := range m.SavedNeighbours(s) {
		n.load(s, saved)
	}
	if m.divider != nil {
		m.divider.Load(s.Division)
	}
	if c, ok := p.Rule.(Checkpointer); ok {
		c.Load(m, s)
	}
	return m
}

// SavedNeighbours iterates over the neighbours in s that are still neighbours.
func (m *Machine) SavedNeighbours(s protocol.State) iter.Seq2[*Neighbour, protocol.NeighbourState] {
	return func(yield func(*Neighbour, protocol.NeighbourState) bool) {
		for _, saved := range s.Neighbours {
			if n := m.Neighbour(saved.Name); n != nil && !yield(n, saved) {
				return
			}
		}
	}
}

func (n *Neighbour) save(s *protocol.State) protocol.NeighbourState {
	saved := protocol.NeighbourState{
		Name: n.Name, Degree: n.Degree, StepTime: n.StepTime, Slow: n.Slow,
		Replica: saveEstimate(s, "replica/"+string(n.Name), n.Replica), Arrived: n.Arrived, Past: n.oldReplica,
		Used: n.Used, Queued: n.queued, Resolved: n.resolved, Retry: n.retry, Share: n.influence,
		Track: n.codec.Save(s, n.Name),
	}
	for _, e := range n.Inbox {
		entry := protocol.LetterState{Round: e.Round, Arrived: e.Arrived, Intent: int8(e.Intent), Active: e.Active}
		if e.Estimate != nil {
			entry.Estimate = saveEstimate(s, n.entryName(e.Round), *e.Estimate)
		}
		saved.Letters = append(saved.Letters, entry)
	}
	return saved
}

func (n *Neighbour) load(s protocol.State, saved protocol.NeighbourState) {
	n.Degree, n.StepTime, n.Slow = saved.Degree, min(saved.StepTime, health.MaxStepTime), saved.Slow
	n.queued, n.resolved, n.retry, n.influence = saved.Queued, saved.Resolved, max(0, saved.Retry), saved.Share
	n.Replica = loadEstimate(s, "replica/"+string(n.Name), saved.Replica)
	if n.Replica.Params != nil {
		n.Arrived, n.Used = saved.Arrived, saved.Used
	}
	n.oldReplica = saved.Past || !n.Live
	if n.Live { // a new link starts with a full estimate
		n.codec.Load(s, n.Name, saved.Track)
	}
	for _, l := range saved.Letters {
		entry := Entry{Round: l.Round, Arrived: l.Arrived, Intent: Answer(l.Intent), Active: l.Active}
		if e := loadEstimate(s, n.entryName(l.Round), l.Estimate); e.Params != nil {
			entry.Estimate = &e
		}
		n.Inbox = append(n.Inbox, entry)
	}
}

func (n *Neighbour) entryName(round uint64) string { return fmt.Sprintf("letter/%s/%d", n.Name, round) }

// saveEstimate moves the parameters of e to the named vector.
func saveEstimate(s *protocol.State, name string, e protocol.Estimate) protocol.Estimate {
	s.SetVector(name, e.Params)
	e.Params = nil
	return e
}

// loadEstimate is the inverse of saveEstimate. Without the vector it returns the zero Estimate.
func loadEstimate(s protocol.State, name string, e protocol.Estimate) protocol.Estimate {
	e.Params = s.Vectors[name]
	if e.Params == nil {
		return protocol.Estimate{}
	}
	return e
}

// shiftClock moves the times of a restored machine to the driver's clock.
func (m *Machine) shiftClock(by protocol.Time) {
	m.lastSave += by
	m.influence.lastMix += by
	for _, n := range m.view.neighbours {
		n.Arrived += by
		if n.retry != protocol.Never {
			n.retry += by
		}
		for i := range n.Inbox {
			n.Inbox[i].Arrived += by
		}
	}
	if m.divider != nil {
		m.divider.ShiftClock(by)
	}
	if s, ok := m.policy.Rule.(ClockShifter); ok {
		s.ShiftClock(m, by)
	}
}
