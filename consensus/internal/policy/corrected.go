package policy

import (
	"slices"

	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/protocol"
)

// Corrected is the rule, the mix set and the link of lockstep recipes that keep a bias correction (d2, gt).
//
// The corrections of all peers must sum to zero. A peer that joins, leaves or misses a round breaks that permanently,
// so all peers then reset their corrections in an agreed round. A peer that notices proposes a round further ahead
// than the graph's diameter, and estimates spread it in Base. Proposals are multiples of a fixed interval, so peers
// that notice the same fault propose the same round.
type Corrected struct {
	Lockstep
	resetAt   uint64 // pending if it is after lastReset
	nextReset uint64 // a later proposal
	lastReset uint64
	live      []protocol.Peer // neighbours in the last round
}

func resetInterval(m *engine.Machine) uint64 { return 2 * uint64(max(len(m.Membership().Members), 1)) }

// RequestReset proposes a reset.
func (c *Corrected) RequestReset(m *engine.Machine) {
	interval := resetInterval(m)
	c.propose((m.Round()/interval + 2) * interval)
}

// propose keeps an earlier proposal too, because other peers may know only that one.
func (c *Corrected) propose(round uint64) {
	switch {
	case round <= c.lastReset || round == c.resetAt:
	case !c.ResetPending():
		c.resetAt = round
	default:
		c.resetAt, c.nextReset = min(c.resetAt, round), max(c.resetAt, c.nextReset, round)
	}
}

// ResetPending reports whether a reset has been proposed and not yet taken.
func (c *Corrected) ResetPending() bool { return c.resetAt > c.lastReset }

// TakeReset consumes the reset that is due at the end of this round and reports whether there was one.
func (c *Corrected) TakeReset(m *engine.Machine) bool {
	if !c.ResetPending() || m.Round() < c.resetAt {
		return false
	}
	c.lastReset, c.resetAt, c.nextReset = c.resetAt, max(c.resetAt, c.nextReset), 0
	return true
}

// Steps ignores a time budget, since corrections assume blocks of equal length.
func (*Corrected) Steps(m *engine.Machine) int { return m.Settings().LocalSteps }

// Apply requests a reset if the peer skips a round.
func (c *Corrected) Apply(m *engine.Machine, done protocol.Trained) {
	before := m.Round()
	c.Lockstep.Apply(m, done)
	if m.Round() != before {
		c.RequestReset(m)
	}
}

// Gather requests a reset if the neighbours have changed or an estimate of this round is missing.
func (c *Corrected) Gather(m *engine.Machine, mix *engine.Mix) {
	c.Lockstep.Gather(m, mix)
	var live []protocol.Peer
	for n := range m.Live() {
		live = append(live, n.Name)
	}
	ahead := slices.ContainsFunc(mix.Used, func(s protocol.Source) bool { return s.Round != m.Round() })
	if ahead || len(mix.Missing) > 0 || (c.live != nil && !slices.Equal(live, c.live)) {
		c.RequestReset(m)
	}
	c.live = live
}

// Rewired requests a reset.
func (c *Corrected) Rewired(m *engine.Machine) { c.RequestReset(m) }

// Encode attaches the proposal.
func (c *Corrected) Encode(m *engine.Machine, _ *engine.Neighbour) (protocol.Estimate, bool) {
	e := m.Last()
	e.Base = c.resetAt
	return e, true
}

// Decode accepts a neighbour's proposal unless it is further ahead than an honest one can be.
func (c *Corrected) Decode(m *engine.Machine, _ *engine.Neighbour, e protocol.Estimate) (protocol.Estimate, string) {
	if e.Base <= m.Round()+uint64(m.MaxAhead())+3*resetInterval(m) {
		c.propose(e.Base)
	}
	return e, ""
}

// Resolve implements engine.Link.
func (*Corrected) Resolve(*engine.Machine, *engine.Neighbour, uint64, bool) {}

// LinkDown implements engine.Link.
func (*Corrected) LinkDown(*engine.Machine, *engine.Neighbour) {}

// Save implements engine.Checkpointer.
func (c *Corrected) Save(_ *engine.Machine, s *protocol.State) {
	s.Restart, s.Next, s.Restarted, s.With = c.resetAt, c.nextReset, c.lastReset, c.live
}

// Load implements engine.Checkpointer.
func (c *Corrected) Load(_ *engine.Machine, s protocol.State) {
	c.resetAt, c.nextReset, c.lastReset, c.live = s.Restart, s.Next, s.Restarted, s.With
}

// Accumulate returns correction + scale * sum_j weights[j] (theirs[j] - mine). The two ends of an edge compute exactly
// opposite terms, so the corrections keep their zero sum.
func Accumulate(correction []float32, scale float32, weights, mine []float32, theirs [][]float32) []float32 {
	sum := make([]float32, len(mine))
	copy(sum, correction)
	for j, their := range theirs {
		weight := scale * weights[j]
		for i := range sum {
			sum[i] += float32(weight * (their[i] - mine[i]))
		}
	}
	return sum
}
