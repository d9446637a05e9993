package recipe

import (
	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/protocol"
)

// sharing is recipe auto for peers that may share batches. After a shared step all have the same model, so they neither
// send nor mix it. Any other round is one of auto.
type sharing struct{ *auto }

func (s *sharing) Steps(m *engine.Machine) int {
	steps := s.auto.Steps(m)
	if m.Shares() {
		s.nextPulse = protocol.Never
	}
	return steps
}

func (s *sharing) Receive(m *engine.Machine, from *engine.Neighbour, message protocol.Message) string {
	if m.Shares() {
		return s.Plain.Receive(m, from, message)
	}
	return s.auto.Receive(m, from, message)
}

// Apply drops what auto has measured before a shared step. If the peers return to it, old losses would pass for skew.
func (s *sharing) Apply(m *engine.Machine, done protocol.Trained) {
	if !m.Shares() {
		s.auto.Apply(m, done)
		return
	}
	*s.auto = *newAuto(s.fixedSteps, s.clocked)
	s.sharedTo = done.Step
	for n := range m.Live() {
		*engine.PerLink[autoLink](n) = autoLink{}
	}
	m.MoveTo(engine.Point{Params: done.Params, Position: done.Step})
}

func (s *sharing) Publish(m *engine.Machine, steps int) {
	if m.Shares() {
		m.Withhold(steps)
	} else {
		m.TryPublish(steps, false)
	}
}

func (s *sharing) Gather(m *engine.Machine, mix *engine.Mix) {
	if !m.Shares() {
		s.auto.Gather(m, mix)
	}
}

func (s *sharing) Mixed(m *engine.Machine, mix *engine.Mix) {
	if !m.Shares() {
		s.auto.Mixed(m, mix)
	}
}
