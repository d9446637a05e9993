package recipe

import (
	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/internal/policy"
	"github.com/starling-ml/starling/consensus/protocol"
)

// dsspRecipe bounds a peer's lead over its slowest neighbour, as in DSSP (Zhao et al. 2019, 1908.11848). A lead of
// gap_min blocks is always allowed, gap_max is never exceeded, and between them a peer waits only if the wait is short.
// The paper then waits until the lead is back at gap_min. That would idle a peer for several slow blocks while its
// neighbours mix its stale estimate, so here it waits for one estimate, with a timeout.
//
// DSSP has a server; the decentralised form is that of Hop (Luo et al. 2019, 1902.01064). The round in an estimate
// acts as a cumulative token count, so a lost or replaced message loses no token. A bound alone slows all peers to a
// permanent straggler's speed. As in Hop, that peer skips up to max_skip rounds after a long block.
var dsspRecipe = definition{
	RecipeInfo: RecipeInfo{
		Name: "dssp", Title: "a dynamic bound on staleness",
		Wait: "never up to gap_min blocks ahead of the slowest neighbour, always beyond gap_max, and between them " +
			"briefly if that neighbour's estimate is due; a peer that is behind skips rounds",
		Mix: "the newest estimate of every live neighbour",
		Equation: "wait up to I_i/4 if |t_j - I_j| < I_i/4; j: the slowest neighbour, t_j: age of its estimate, " +
			"I: block times; x += sum_j w_ij (rep_j - x)",
		Source: "DSSP, 1908.11848; tokens and skipping of Hop, 1902.01064",
		When:   "slowness is transient, and no estimate in a mix may be older than a few blocks",
		WhenNot: "a peer is always slower than gap_max blocks: the others wait for it. It matches the best fixed bound " +
			"(testnet/networks/dssp.yaml) but does not beat it: waiting makes no slow neighbour's estimate newer",
	},
	reads: "local_steps budget normalise gap_min gap_max max_skip timeout timeout_factor weights momentum",
	defaults: func(o *Options) {
		setDefault(&o.Weights, Constant)
		setDefault(&o.GapMin, 1)
		setDefault(&o.GapMax, max(8, o.GapMin))
		setDefault(&o.MaxSkip, o.GapMax)
	},
	traits: swiftRecipe.traits,
	build: func(o Options) engine.Policy {
		d := &dssp{gapMin: o.GapMin, gapMax: o.GapMax, maxSkip: o.MaxSkip}
		return engine.Policy{Rule: d, Wait: d, Mix: policy.Latest{Damped: o.Weights == InverseAge}, Replace: true}
	},
	advise: func(o Options, w *warnings) {
		w.add(o.MaxSkip < o.GapMax && o.Share == "", "W012 bound-holds-all",
			"max_skip %d with gap_max %d: a peer that is always slow limits all peers to max_skip+1 blocks for each of its "+
				"own; use max_skip %d or more, or share speed", o.MaxSkip, o.GapMax, o.GapMax)
	},
}

const (
	dueShare = 0.25 // fraction of its own block that a peer waits for an estimate that is due
	skipFrom = 1.5  // length of a block, in blocks of the fastest neighbour, from which a peer may skip
)

type dssp struct {
	policy.Plain
	gapMin, gapMax, maxSkip int

	awaited *engine.Neighbour // the slowest neighbour when the wait began, if its estimate is due
	seq     uint64            // of its estimate at that time
	until   protocol.Time     // when that estimate is no longer waited for
}

// completed returns the number of rounds that n is known to have finished or skipped.
func completed(n *engine.Neighbour) uint64 {
	if n.Replica.Seq == 0 {
		return n.Replica.Round // set by LinkUp
	}
	return n.Replica.Round + 1
}

// LinkUp counts a neighbour as level with this peer until it has published.
func (*dssp) LinkUp(m *engine.Machine, n *engine.Neighbour) {
	if n.Replica.Seq == 0 {
		n.Replica.Round = m.Round()
	}
}

func blockTime(n *engine.Neighbour) protocol.Duration {
	return n.StepTime * protocol.Duration(max(n.Replica.Work, 1))
}

// slowest returns the live neighbour that is furthest behind, or nil. The longer block breaks a tie.
func slowest(m *engine.Machine) (s *engine.Neighbour) {
	for n := range m.Live() {
		if s == nil || completed(n) < completed(s) || completed(n) == completed(s) && blockTime(n) > blockTime(s) {
			s = n
		}
	}
	return s
}

// Begin decides whether to wait for the next estimate of the slowest neighbour before gap_max forces it.
func (d *dssp) Begin(m *engine.Machine) {
	d.awaited = nil
	n := slowest(m)
	if n == nil || blockTime(n) == 0 {
		return
	}
	window := (m.Timing().Step * protocol.Duration(m.Block().Done)).Times(dueShare)
	if dueIn := blockTime(n) - m.Age(n); dueIn > -window && dueIn < window {
		d.awaited, d.seq, d.until = n, n.Replica.Seq, m.Now().Add(window)
	}
}

func (d *dssp) awaits(m *engine.Machine) bool {
	return d.awaited != nil && d.awaited.Live && d.awaited.Replica.Seq == d.seq && m.Now() < d.until
}

func (d *dssp) Poll(m *engine.Machine) bool {
	n := slowest(m)
	if n == nil {
		return true
	}
	lead := int(int64(m.Round()+1) - int64(completed(n))) // in the next block
	return lead <= d.gapMin || lead <= d.gapMax && !d.awaits(m) || m.TimedOut()
}

func (d *dssp) Deadline(m *engine.Machine) protocol.Time {
	if d.awaits(m) {
		return min(d.until, m.Timeout())
	}
	return m.Timeout()
}

func (d *dssp) Apply(m *engine.Machine, done protocol.Trained) {
	m.SkipTo(d.skipTarget(m, d.skipLimit(m, done.Steps)))
	d.Plain.Apply(m, done)
}

// skipLimit returns the rounds that the fastest neighbour can have done during this block. A peer that is behind
// because it waited must not skip, or it would use up its allowed lead over slow peers.
func (d *dssp) skipLimit(m *engine.Machine, steps int) int {
	step := m.Timing().Step
	for n := range m.Live() {
		if n.StepTime > 0 {
			step = min(step, n.StepTime)
		}
	}
	took, fastest := float64(m.Now()-m.Block().Began), float64(step*protocol.Duration(steps))
	if fastest == 0 || took < skipFrom*fastest {
		return 0
	}
	return min(int(min(took/fastest, policy.MaxSteps))+1, d.maxSkip)
}

// skipTarget returns the round of the leading neighbour, bounded by limit and by the lead over the slowest one. A peer
// that is more than gap_max behind was disconnected and skips without a bound.
func (d *dssp) skipTarget(m *engine.Machine, limit int) uint64 {
	front := m.Round()
	for n := range m.Live() {
		if n.Replica.Seq > 0 {
			front = max(front, n.Replica.Round)
		}
	}
	n := slowest(m)
	if n == nil || front > m.Round()+uint64(d.gapMax) {
		return front
	}
	return min(front, m.Round()+uint64(limit), completed(n)+uint64(d.gapMax))
}
