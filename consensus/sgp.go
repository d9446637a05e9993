package consensus

import (
	"math"

	"github.com/starling-ml/starling/consensus/internal/ledger"
	"github.com/starling-ml/starling/vec"
)

// sgpRecipe is stochastic gradient push (Assran et al. 2019, 1811.10792). A peer has a mass: a sum of
// parameters, and a weight that the sum is to be divided by. It gives every neighbour a part of its mass
// and keeps the rest; nobody has to agree to anything. The estimate is the sum over the weight.
//
// In the paper a message that does not arrive takes its mass with it and the weights go to zero. Here ledgers
// carry what was given since the last estimate that the receiver is known to have, so nothing is lost while
// links live. A link that fails, or a peer, takes parameters and weight with it in proportion, which
// moves nobody's estimate.
//
// A peer that is slow gives rarely, so mass gathers there, in proportion to 1/rate when parts are Metropolis
// weights. The paper adds an update to the sum, which with peers of different speed moves the optimum to the
// fast ones. Here it is added to the estimate: it then counts by the weight, and rate times weight is the same
// everywhere. rate_cap bounds what one update counts; no update is ever enlarged.
var sgpRecipe = composed{
	RecipeInfo: RecipeInfo{
		Name: "sgp", Title: "push-sum",
		Wait: "never; with overlap, for neighbours that were silent for so many blocks",
		Mix:  "the mass that neighbours gave, in proportion to its weight",
		Equation: "x += min(1, rate_cap/slowness) D; give w_ij (w x, w) to every neighbour, keep the rest; " +
			"(w x, w) += what came",
		Source: "SGP, 1811.10792; ledgers after Hendrickx and Tsitsiklis 2018; " +
			"the step and the parts are ours",
		When:    "links are one-way or uneven: no weight has to be agreed on",
		WhenNot: "bytes matter: an estimate takes twice as many, because sums travel beside it",
		Options: []Option{optSteps, optSlowCap, optOverlap, optTimeout, optSilenceTimeout},
	},
	build: buildSGP, defaults: defaultSGP, pieces: piecesSGP,
}

var optSlowCap = Option{
	"rate_cap", "100", "how often the update of a slow peer counts at most; 1: the paper's constant step",
	func(o Options) bool { return o.RateCap != 0 },
}

// Estimates that vanish are not sent again, and two peers that wait for each other's would wait for ever.
var optSilenceTimeout = Option{
	"timeout_factor", "20", "with overlap: blocks after which a silent neighbour is waited for no longer",
	func(o Options) bool { return o.TimeoutFactor != 0 },
}

// sgp is the rule, the link and the mix set of a peer of push-sum.
type sgp struct {
	plain
	weight float64
}

func (*sgp) steps(m *Machine) int { return m.pace.steps }

// apply adds the block's update to the estimate, where it counts by the weight: as many times as this peer is
// slower than others, up to rate_cap.
func (*sgp) apply(m *Machine, done Trained) {
	m.advance(done, float32(min(1, m.options.RateCap/m.slowness(math.MaxFloat64))))
}

// leastMass is a weight that parameters can be divided by. Less is a peer that has given and given and heard
// nothing for a hundred blocks.
const leastMass = 1e-12

// newcomersMass is so little that a peer that joins does not move the mean, and enough for the mass that crashes
// take away to be made good in the long run. In a network of newcomers it is as good as 1.
const newcomersMass = 1e-3

// mostMass is how often all the mass that there is may be given over one link before the other end says that it has
// it. More is made up, and would add up to what is no number.
const mostMass = 1e6

// speak gives every live neighbour its part, and publishes.
func (p *sgp) speak(m *Machine, steps int) {
	degree, whole := m.view.live(), p.weight
	for _, n := range m.view.neighbours {
		if n.live {
			part := whole * metropolis(degree, n.degree)
			n.ledger.Give(m.seq+1, vec.Scaled(float32(part), m.x), part)
			p.weight -= part
		}
	}
	m.publish(steps, false)
}

func (p *sgp) frame(m *Machine, n *neighbour) (Estimate, bool) { return n.ledger.Attach(m.last), true }

// read counts what a neighbour gives; it is mixed at the end of the block. Parameters without
// a weight are no honest peer's.
func (p *sgp) read(m *Machine, n *neighbour, e Estimate) (Estimate, string) {
	if e.Extra != nil && len(e.Extra) != len(m.x) {
		return e, ReasonWrongLength
	}
	if e.Weight > mostMass*float64(len(m.view.members)) {
		return e, ReasonMalformed
	}
	more, reason := n.ledger.Take(e)
	n.ledger.LastRound = m.round
	if reason == "" && more.Weight >= leastMass && more.Vector != nil {
		n.ledger.Pending.Weight += more.Weight
		n.ledger.Pending.Vector = vec.Plus(n.ledger.Pending.Vector, more.Vector)
	}
	if e.Last {
		p.absorb(m, n.ledger.Pending)
		p.absorb(m, n.ledger.Close(e.Answer))
		n.ledger = ledger.Open(m.seq, m.round)
	}
	e.Extra, e.Weight, e.Base, e.Answer = nil, 0, 0, 0
	return e, ""
}

func (*sgp) resolved(_ *Machine, n *neighbour, seq uint64, arrived bool) {
	if arrived {
		n.ledger.MarkSent(seq)
	}
}

// lost takes back what has not been sent when a link fails. If it did arrive, that mass is there
// twice, parameters and weight alike.
func (p *sgp) lost(m *Machine, n *neighbour) {
	p.absorb(m, n.ledger.Pending)
	p.absorb(m, n.ledger.Unsent())
	n.ledger = ledger.Open(m.seq, m.round)
}

// rewired opens ledgers with new neighbours. One may have been a neighbour before, and know higher numbers.
func (*sgp) rewired(m *Machine) {
	for _, n := range m.view.neighbours {
		if l := &n.ledger; l.Unused() {
			*l = ledger.Open(m.seq, m.round)
		}
	}
}

// absorb adds mass to this peer's own, at whatever moment.
func (p *sgp) absorb(m *Machine, more ledger.Delta) {
	if more.Weight < leastMass {
		return
	}
	share := float32(more.Weight / (p.weight + more.Weight))
	m.x = m.blend(m.x, []float32{share}, [][]float32{vec.Scaled(float32(1/more.Weight), more.Vector)})
	m.block.moved = true
	p.weight += more.Weight
}

// bequeath gives all mass away in equal parts.
func (p *sgp) bequeath(m *Machine) {
	for _, n := range m.view.neighbours {
		p.absorb(m, n.ledger.Pending)
		n.ledger.Pending = ledger.Delta{}
	}
	part := p.weight / float64(m.view.live())
	for _, n := range m.view.linkedNeighbours() {
		n.ledger.Give(m.seq+1, vec.Scaled(float32(part), m.x), part)
	}
	p.weight = 0
}

func (p *sgp) gather(m *Machine) {
	total := p.weight
	for _, n := range m.view.neighbours {
		total += n.ledger.Pending.Weight
	}
	for _, n := range m.view.neighbours {
		due := n.ledger.Pending
		if due.Weight == 0 {
			if n.live {
				m.miss(n)
			}
			continue
		}
		gave := n.replica.Estimate
		gave.Params = vec.Scaled(float32(1/due.Weight), due.Vector)
		m.take(n, &gave, n.replica.arrived, due.Weight/total)
		n.ledger.Pending = ledger.Delta{}
	}
	p.weight = total
}

// lagWait waits for neighbours that were not heard for a number of this peer's blocks.
type lagWait struct{ most int }

func (lagWait) begin(*Machine) {}

func (l lagWait) open(m *Machine) bool {
	for _, n := range m.view.neighbours {
		if n.live && n.replica.Seq > 0 && n.ledger.LastRound+uint64(l.most) <= m.round {
			return m.overdue()
		}
	}
	return true
}

func (lagWait) wake(m *Machine) Time { return m.overdueAt() }

func (p *sgp) save(s *State) { s.Mass = p.weight }

// load takes back what was given over links that are down: the other ends have forgotten their ledgers.
func (p *sgp) load(m *Machine, s State) {
	if p.weight = s.Mass; p.weight == 0 { // it was handed over
		p.weight = newcomersMass
	}
	for _, n := range m.view.neighbours {
		if !n.live {
			p.lost(m, n)
		}
	}
}

func buildSGP(m *Machine) {
	p := &sgp{weight: 1}
	if m.config.Join {
		p.weight = newcomersMass
	}
	m.replace = true
	m.rule, m.link, m.mix, m.wait = p, p, p, never{}
	if m.options.Overlap > 0 {
		m.wait = lagWait{m.options.Overlap}
	}
}

func defaultSGP(o *Options) {
	setDefault(&o.RateCap, 100)
	setDefault(&o.TimeoutFactor, 20)
}

func piecesSGP(o Options) []socketPiece {
	pushing := socketPiece{name: "push-sum", gives: covered | conserved | freeRunning}
	if o.RateCap > 1 {
		pushing.gives |= rateScaled
	}
	return append(extras(o), pushing)
}
