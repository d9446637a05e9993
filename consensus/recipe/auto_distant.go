package recipe

import (
	"fmt"
	"slices"

	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// A neighbour is distant if it steps as fast as this peer, but its link needs several beats to carry an estimate each
// way. Its estimates then lack this peer's recent progress, which every mix with them would partly undo. So this peer
// mixes it only once in each such cycle, and compares its estimate with an own one of about the same age.
//
// A lagging link in the engine is a different case: it is only slow to send, and decides when to publish. A neighbour
// with a slow uplink is distant although the link to it does not lag.

const (
	// distantBeats is the shortest cycle of a distant neighbour.
	distantBeats = 2.5
	// distantGain is the factor on its weight, which makes up for a part of the mixes that are left out.
	distantGain, maxDistantWeight = 2, 0.5
	// maxDetour bounds the distance to the old estimate, relative to that to the current one. A neighbour that is further
	// from the old one has caught up, as after a pause.
	maxDetour = 2
)

// cycles follows the link to one neighbour. A cycle begins when estimates have arrived in both directions since the
// last one began.
type cycles struct {
	protocol.CycleState
	started bool            // Began is set
	due     bool            // the cycle begins with this mix
	past    [2]engine.Point // own estimates when the last two cycles of a distant neighbour began, oldest first
}

func cyclesOf(n *engine.Neighbour) *cycles { return &engine.PerLink[autoLink](n).cycles }

func (c *cycles) length(now protocol.Time) protocol.Duration { return max(c.Last, now.Sub(c.Began)) }

// markDistant decides which neighbours are distant. At most half of them are: otherwise this peer's own link is slow.
func markDistant(m *engine.Machine, beat protocol.Duration) {
	lengths, now := make([]protocol.Duration, 0, 32), m.Now()
	for n := range m.Live() {
		c := cyclesOf(n)
		if !c.started {
			c.started, c.Began = true, now
		}
		if c.due = m.Age(n) < now.Sub(c.Began); c.due {
			c.Began, c.Last = now, now.Sub(c.Began)
		}
		lengths = append(lengths, c.length(now))
	}
	slices.Sort(lengths)
	for n := range m.Live() {
		c, limit := cyclesOf(n), max(beat.Times(distantBeats), 2*lengths[(len(lengths)-1)/2])
		if c.Distant = beat > 0 && c.length(now) > limit; !c.Distant {
			c.past = [2]engine.Point{}
		}
	}
}

// mixDistant adds the estimate of a distant neighbour, moved by the progress of this peer that it lacks.
func mixDistant(m *engine.Machine, mix *engine.Mix, n *engine.Neighbour, weight float64) {
	c, e, x := cyclesOf(n), n.Replica, m.Point()
	if !c.due {
		return
	}
	old := c.past[0]
	if old.Params != nil && vec.Distance(old.Params, e.Params) < maxDetour*vec.Distance(x.Params, e.Params) {
		moved := engine.PointOf(&e).MoveBy(1, old, x)
		e.Params, e.Position = moved.Params, moved.Position
	}
	c.past = [2]engine.Point{c.past[1], x}
	if old.Params == nil {
		c.past[0] = x
	}
	weight = min(distantGain*weight, maxDistantWeight)
	mix.Add(n, &e, n.Arrived, weight)
	for other := range m.Live() { // if the move counted as progress, two sites would oscillate
		for i, y := range cyclesOf(other).past {
			if y.Params != nil {
				cyclesOf(other).past[i] = y.MoveBy(float32(weight), x, engine.PointOf(&e))
			}
		}
	}
}

func (c *cycles) save(s *protocol.State, saved *protocol.NeighbourState) {
	if !c.started {
		return
	}
	saved.Cycle = new(c.CycleState)
	for i, x := range c.past {
		s.SetVector(pastName(saved.Name, i), x.Params)
		saved.Cycle.Positions[i] = x.Position
	}
}

func (c *cycles) load(s protocol.State, saved protocol.NeighbourState) {
	if saved.Cycle == nil {
		return
	}
	c.CycleState, c.started = *saved.Cycle, true
	for i := range c.past {
		c.past[i] = engine.Point{Params: s.Vectors[pastName(saved.Name, i)], Position: c.Positions[i]}
	}
}

func pastName(neighbour protocol.Peer, i int) string { return fmt.Sprintf("past/%s/%d", neighbour, i) }

// ShiftClock implements engine.ClockShifter.
func (*auto) ShiftClock(m *engine.Machine, by protocol.Time) {
	for _, n := range m.Neighbours() {
		cyclesOf(n).Began += by
	}
}
