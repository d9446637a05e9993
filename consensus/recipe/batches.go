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
	AutoBatches   Batches = "auto"   // if each peer can have a micro-batch, and their estimates arrive in time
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
	case peers > s.microBatches:
		return fmt.Sprintf("a step has only %d micro-batches for %d peers", s.microBatches, peers)
	case s.missesOften():
		return "most shared steps timed out, because the links are slow or the step times vary"
	}
	return ""
}

// obstacle returns why the peers do not share the batches of this peer's trainer, or "".
func (s *sharing) obstacle(m *engine.Machine) string {
	if own := s.ownObstacle(m); own != "" {
		return own
	}
	for n := range m.Live() {
		switch link := partnerOf(n); {
		case !link.trained || link.offer == s.microBatches:
		case link.offer == 0:
			return "a neighbour does not share them; its output says why"
		default:
			return fmt.Sprintf("a step has %d micro-batches here and %d at a neighbour", s.microBatches, link.offer)
		}
	}
	return ""
}

// divide divides the next batch among this peer and the awaited neighbours, and stops awaiting those that get nothing.
// Peers that have closed a round with the same estimates compute the same portions.
func (s *sharing) divide(m *engine.Machine, lastBlock protocol.Duration) {
	var crew []*engine.Neighbour // by name, with nil for this peer
	var times []protocol.Duration
	for n := range m.Live() {
		if partnerOf(n).awaited {
			crew = append(crew, n)
			times = append(times, min(n.Replica.Batch.Time, health.MaxStepTime))
		}
	}
	self := m.Count(func(n *engine.Neighbour) bool { return partnerOf(n).awaited && n.Name < m.Self() })
	crew = slices.Insert(crew, self, nil)
	times = slices.Insert(times, self, s.microTime())
	timed := slices.Max(times) > 0
	for i := range times { // a joining peer gets no portion until it has timed a spare one
		times[i] = cmp.Or(times[i], health.MaxStepTime)
	}
	portions := shard.Apportion(s.microBatches, times)

	d := protocol.Division{Portion: portions[self], Least: s.microBatches}
	for i, p := range portions {
		if i != self {
			partnerOf(crew[i]).awaited = p.Count > 0
		}
		if p.Count > 0 {
			d.Peers++
			d.Least = min(d.Least, p.Count)
			d.Most = max(d.Most, p.Count)
			s.round.expected = max(s.round.expected, times[i].Times(float64(p.Count)))
		}
	}
	if !timed {
		s.round.expected = lastBlock
	}
	if d.Count == 0 { // its data may differ from the others', so it trains all the same
		s.round.spare = true
		d.First = self % s.microBatches
		d.Count = 1
	}
	s.round.Division = d
}

// microTime returns the time of one micro-batch, or 0. The median ignores a step that includes an evaluation.
func (s *sharing) microTime() protocol.Duration {
	if len(s.microTimes) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(s.microTimes))[(len(s.microTimes)-1)/2]
}
