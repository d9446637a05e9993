package recipe

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/consensus/shard"
)

// This file decides whether the peers share a batch, and divides it. batches_round.go runs the step.

// Batches says whether the peers of a run with a clock divide each batch among them.
type Batches string

// Values of Batches. The empty one means WholeBatches.
const (
	WholeBatches  Batches = "whole"  // never
	AutoBatches   Batches = "auto"   // if that saves more time than the gain
	SharedBatches Batches = "shared" // however many peers there are, and however slow the links
)

// MayShare reports whether the setting lets peers divide batches.
func (b Batches) MayShare() bool { return b == AutoBatches || b == SharedBatches }

// NoSharing returns why the other options rule out shared batches, or "" if they do not.
func NoSharing(o Options) string {
	switch {
	case o.Fragmented():
		return "the model is exchanged in fragments; on fast links, use recipe auto with train.batches: shared"
	case o.Recipe != autoRecipe.Name:
		return fmt.Sprintf("recipe %s does not share them", o.Recipe)
	case o.Robust != "":
		return "a robust rule needs equal weights"
	case o.Share != "":
		return "train.share divides the data"
	case o.LocalSteps > 1:
		return "train.local_steps is above 1"
	case o.Schedule.Kind != "":
		return "the topology changes with every round"
	}
	return ""
}

// ownObstacle returns why this peer does not offer to share the batches of its trainer, or "".
func (s *sharing) ownObstacle(m *engine.Machine) string {
	switch peers := len(m.Neighbours()) + 1; {
	case peers > 1 && peers < len(m.Membership().Members):
		return "not all peers are neighbours; set topology.graph: full"
	case s.forced:
		return ""
	case s.record.incomplete.often():
		return "most shared steps timed out, because the links are slow or the step times vary"
	case s.record.slow.often():
		return "a shared step was not much shorter than a whole one"
	}
	return ""
}

// grain returns how the peers cut the batch of this peer's trainer, or else why they do not share it.
func (s *sharing) grain(m *engine.Machine) (g shard.Grain, obstacle string) {
	if own := s.ownObstacle(m); own != "" {
		return g, own
	}
	layout := s.layout
	for n := range m.Live() {
		link := partnerOf(n)
		if !link.trained {
			continue
		}
		if !link.offer.Divisible() {
			return g, "a neighbour does not share them; see its output, its script and its train.batches"
		}
		if layout, obstacle = shard.Common(layout, link.offer); obstacle != "" {
			return g, obstacle
		}
	}
	g, obstacle = shard.Cut(layout, len(m.Neighbours())+1, s.forced)
	sharesRows := func(n *engine.Neighbour) bool { return n.Replica.Batch.Of == g.Parts }
	if g.Rows && !s.forced && s.timing.whole() == 0 && !m.Any(sharesRows) {
		return shard.Grain{}, "they are timed first, for a comparison with shared rows"
	}
	return g, obstacle
}

// obstructed reports whether the peers do not share the batches of this peer's trainer.
func (s *sharing) obstructed(m *engine.Machine) bool {
	g, _ := s.grain(m)
	return g.Parts <= 1
}

// divide divides the next batch among this peer and the awaited neighbours, and stops awaiting those that get nothing.
// Peers that have closed a round with the same estimates compute the same portions.
func (s *sharing) divide(m *engine.Machine, g shard.Grain, lastBlock protocol.Duration) {
	var crew []*engine.Neighbour // by name, with nil for this peer
	var costs []protocol.Cost
	for n := range m.Live() {
		if partnerOf(n).awaited {
			crew = append(crew, n)
			costs = append(costs, n.Replica.Batch.Cost)
		}
	}
	self := m.Count(func(n *engine.Neighbour) bool { return partnerOf(n).awaited && n.Name < m.Self() })
	crew = slices.Insert(crew, self, nil)
	costs = slices.Insert(costs, self, s.timing.cost())
	timed := slices.ContainsFunc(costs, func(c protocol.Cost) bool { return c.Work > 0 })
	for i, c := range costs { // a joining peer gets no portion until it has timed a spare one
		costs[i].Fixed = min(c.Fixed, health.MaxStepTime)
		costs[i].Work = min(cmp.Or(c.Work, health.MaxStepTime), health.MaxStepTime)
	}
	portions := shard.Apportion(g.Parts, costs)

	d := protocol.Division{Portion: portions[self], Rows: g.Rows, Least: g.Parts}
	for i, p := range portions {
		if i != self {
			partnerOf(crew[i]).awaited = p.Count > 0
		}
		if p.Count > 0 {
			d.Peers++
			d.Least = min(d.Least, p.Count)
			d.Most = max(d.Most, p.Count)
			s.round.expected = max(s.round.expected, costs[i].For(p.Fraction()))
		}
	}
	if !timed {
		s.round.expected = lastBlock
	}
	if d.Count == 0 { // its data may differ from the others', so it trains all the same
		s.round.spare = true
		d.First = self % g.Parts
		d.Count = 1
	}
	s.round.Division = d
}
