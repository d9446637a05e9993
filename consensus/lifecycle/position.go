package lifecycle

import (
	"maps"
	"slices"
	"strings"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
)

// This file connects the position that the recipe carries with its model to the run's clock.

// Position returns the run's clock, or 0 if the run has none.
func (m *Machine) Position() float64 {
	if m.job == nil {
		return 0
	}
	return m.job.Position()
}

// ModelPosition returns the steps of the run's clock whose training the model holds, or 0 if the run has no clock.
func (m *Machine) ModelPosition() float64 {
	if m.job == nil {
		return 0
	}
	return m.job.ModelPosition()
}

// placed reports whether the recipe carries the position with the model.
func (c *Config) placed() bool { return c.Clock && consensus.NoGain(c.Options) == "" }

func (m *Machine) placed() bool { return m.job != nil && m.job.placed }

// place passes the recipe's position to the clock, while the recipe has the whole model.
func (m *Machine) place() {
	hasAgreement := m.ending != nil && m.ending.agreement != nil
	if m.placed() && !m.Fetching() && !hasAgreement {
		m.job.Place(m.recipe.Position())
	}
}

// believed returns an event with the position of its parameters, if any, within the bounds of package job.
func (m *Machine) believed(ev consensus.Event) consensus.Event {
	e, _ := ev.(consensus.Received)
	claim, has := protocol.PositionIn(e.Message)
	position := 0.0
	if has && m.placed() {
		position = m.job.Believe(e.From, claim)
	}
	if position == claim {
		return ev
	}
	e.Message = protocol.WithPosition(e.Message, position)
	return e
}

// addressed returns an effect without a position if its receiver has no clock. That may be a released agent, which
// could not decode one.
func (m *Machine) addressed(effect consensus.Effect) consensus.Effect {
	send, _ := effect.(consensus.Send)
	position, _ := protocol.PositionIn(send.Message)
	hasClock := m.job != nil && m.job.Linked(send.To)
	if position == 0 || hasClock {
		return effect
	}
	send.Message = protocol.WithPosition(send.Message, 0)
	return send
}

// placeState gives positions to a checkpoint that has none, as those of earlier releases. All its estimates are at the
// saved clock or, without one, at its steps.
func placeState(s consensus.State) consensus.State {
	if s.Position > 0 {
		return s
	}
	s.Position = float64(s.Steps)
	if s.Job != nil {
		s.Position = s.Job.Position
	}
	s.Last.Position = s.Position
	s.Neighbours = slices.Clone(s.Neighbours)
	for i := range s.Neighbours {
		n := &s.Neighbours[i]
		n.Replica.Position = s.Position
		n.Letters = slices.Clone(n.Letters)
		for k := range n.Letters {
			n.Letters[k].Estimate.Position = s.Position
		}
	}
	s.Vectors = maps.Clone(s.Vectors)
	maps.DeleteFunc(s.Vectors, func(name string, _ []float32) bool { return strings.HasPrefix(name, "past/") })
	return s
}
