package recipe

import (
	"math"

	"github.com/starling-ml/starling/consensus/internal/batches"
	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/consensus/shard"
)

// sharing is recipe auto for peers that may divide each batch. A round in which they do not is a round of auto.
//
// A shared round is one optimizer step. Each peer trains its portion, publishes, and waits for the other portions
// until a deadline. It then averages the estimates of that step, weighted by their portions, and divides the next
// batch among the peers that it has heard from. Nothing of this is checkpointed.
type sharing struct {
	*auto
	planner batches.Planner
	round   sharedRound
}

// sharedRound is the state of one round. Its Step is 0 in a round of auto.
type sharedRound struct {
	batches.Round
	role     role
	update   engine.Point // of a following peer
	origin   engine.Point // the model before the step
	averaged int          // parts in the mix
}

func partnerOf(n *engine.Neighbour) *batches.Partner { return &engine.PerLink[autoLink](n).partner }

func groupOf(m *engine.Machine) batches.Group {
	g := batches.Group{Members: len(m.Membership().Members), Neighbours: len(m.Neighbours())}
	for n := range m.Live() {
		g.Partners = append(g.Partners, partnerOf(n))
		if n.Name < m.Self() {
			g.Before++
		}
	}
	return g
}

// Division implements engine.BatchDivider.
func (s *sharing) Division() protocol.Division { return s.round.Division }

func (s *sharing) Steps(m *engine.Machine) int {
	s.round = sharedRound{Round: s.planner.Plan(s.round.Round, groupOf(m))}
	if !s.round.Shared() {
		return s.auto.Steps(m)
	}
	s.nextPulse = protocol.Never
	return 1
}

func (s *sharing) Receive(m *engine.Machine, from *engine.Neighbour, message protocol.Message) string {
	var reason string
	if s.round.Shared() { // a shared round has no pulses
		reason = s.Plain.Receive(m, from, message)
	} else {
		reason = s.auto.Receive(m, from, message)
	}
	if e := &from.Replica; reason == "" {
		partnerOf(from).Hear(e.Batch, e.Position, e.Work > 0 || e.Batch.Spare)
	}
	return reason
}

func (s *sharing) Apply(m *engine.Machine, done protocol.Trained) {
	r := &s.round
	if !s.planner.Trained(&r.Round, groupOf(m), done, m.Block().Began, m.Now()) {
		s.auto.Apply(m, done)
		return
	}
	s.resetAuto(m)
	r.origin = m.Block().Origin()
	r.Step = math.Round(r.origin.Position) + r.Steps()
	m.MoveTo(engine.Point{Params: done.Params, Position: r.Step})
	if r.Spare || groupOf(m).Front() > r.Step {
		s.becomeFollowing(m, done)
	}
}

// resetAuto drops what auto has measured. If the peers return to it, old losses would pass for skew.
func (s *sharing) resetAuto(m *engine.Machine) {
	*s.auto = *newAuto(s.fixedSteps, s.clocked)
	for n := range m.Live() {
		link := engine.PerLink[autoLink](n)
		*link = autoLink{partner: link.partner}
	}
}

// Publish does not skip the estimate of a shared step on a busy uplink, because the neighbours wait for it.
func (s *sharing) Publish(m *engine.Machine, steps int) {
	switch {
	case s.round.Step == 0:
		m.TryPublish(steps, false)
	case s.round.role == regular:
		m.Publish(steps, false)
	}
}

func (s *sharing) Annotate(m *engine.Machine, e *protocol.Estimate) {
	s.auto.Annotate(m, e)
	var offers bool
	e.Batch, offers = s.planner.Offer()
	if offers && s.round.Step > 0 {
		e.Batch.Portion = s.round.Portion
		e.Batch.Spare = s.round.role == contributing
	}
}

// inStep reports whether the estimate of n belongs in the average of this round.
func (s *sharing) inStep(n *engine.Neighbour) bool {
	return n.Replica.Batch.Count > 0 && s.round.Includes(partnerOf(n))
}

func (s *sharing) Poll(m *engine.Machine) bool {
	g := groupOf(m)
	return m.Now() >= s.round.Deadline || !s.round.Awaits(g) || s.planner.Obstructed(g)
}

func (s *sharing) Deadline(*engine.Machine) protocol.Time { return s.round.Deadline }

func (s *sharing) Gather(m *engine.Machine, mix *engine.Mix) {
	r := &s.round
	if r.Step == 0 {
		s.auto.Gather(m, mix)
		return
	}
	if r.role == following {
		s.endFollowing(m)
	}
	portions := []protocol.Portion{r.Portion}
	r.averaged = r.Count
	if r.role == following {
		r.averaged = 0
	}
	for n := range m.Live() {
		if s.inStep(n) {
			portions = append(portions, n.Replica.Batch.Portion)
			r.averaged += n.Replica.Batch.Count
		}
	}
	for n := range m.Live() {
		if s.inStep(n) {
			mix.AddReplica(n, float64(n.Replica.Batch.Count)/float64(r.averaged))
		} else {
			mix.Miss(n)
		}
	}
	if r.Count < r.Of && r.role == regular {
		s.planner.Record(r.Division, m.Now().Sub(m.Block().Began), shard.Covers(r.Of, portions))
	}
}

// Mixed shortens the step of an incomplete batch, so that it adds no more noise than a whole one.
func (s *sharing) Mixed(m *engine.Machine, mix *engine.Mix) {
	r := &s.round
	arrived := float64(r.averaged) / (float64(r.Of) * r.Steps())
	switch {
	case r.Step == 0:
		s.auto.Mixed(m, mix)
	case r.role == following:
		m.MoveTo(engine.Point{Params: m.Params(), Position: r.Step}) // the weights were rounded
	case r.role == contributing && groupOf(m).Front() < r.Step: // the neighbours have not taken this step
		m.MoveTo(r.origin)
	case arrived < 1:
		length := math.Sqrt(arrived)
		m.SetParams(r.origin.MoveBy(float32(length), r.origin, m.Point()).Params)
	}
}
