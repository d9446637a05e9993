package recipe

import (
	"cmp"
	"math"

	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/internal/ledger"
	"github.com/starling-ml/starling/consensus/internal/policy"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// sgpRecipe is stochastic gradient push (Assran et al. 2019, 1811.10792). A peer holds a mass (w x, w), gives each
// neighbour a part of it and keeps the rest.
//
// In the paper a lost message loses its mass, and the weights decay to zero. Here running sums recover it. A failed
// link or peer removes parameters and weight in proportion, which moves no estimate.
//
// Mass accumulates at slow peers in proportion to their step time. The paper adds an update to w x, which biases the
// optimum towards fast peers. Here it is added to x, so it counts w times, and rate times weight is equal everywhere.
var sgpRecipe = definition{
	RecipeInfo: RecipeInfo{
		Name: "sgp", Title: "push-sum",
		Wait: "never; with overlap, for neighbours that were silent for that many blocks",
		Mix:  "the mass received from neighbours, in proportion to its weight",
		Equation: "x += min(1, rate_cap/slowness) D; give w_ij (w x, w) to every neighbour, keep the rest; " +
			"(w x, w) += received",
		Source: "SGP, 1811.10792; running sums after Hendrickx and Tsitsiklis 2018; " +
			"the step and the weights are this project's",
		When:    "links are one-way or uneven: weights need no agreement",
		WhenNot: "bandwidth is scarce: the running sums double the size of an estimate",
		Options: []Option{
			{Name: "rate_cap", Meaning: "largest weight of a slow peer's update; 1: the paper's constant step"},
			{Name: "timeout", Meaning: "with overlap, the longest wait for a silent neighbour"},
		},
	},
	reads: "local_steps rate_cap overlap timeout timeout_factor",
	defaults: func(o *Options) {
		setDefault(&o.RateCap, 100)
		setDefault(&o.TimeoutFactor, 20) // two peers whose estimates were silently lost would deadlock
	},
	traits: always(Covered | Conserved | FreeRunning),
	build: func(o Options) engine.Policy {
		p := &sgp{rateCap: o.RateCap, overlap: uint64(o.Overlap), weight: 1}
		return engine.Policy{Rule: p, Wait: policy.Until(p.withinOverlap), Mix: p, Link: p, Replace: true}
	},
}

const (
	// minMass is the smallest weight to divide by. A peer falls below it after about a hundred blocks without input.
	minMass = 1e-12
	// joinMass is too small to move the mean, and in the long run replaces the mass that crashes remove.
	joinMass = 1e-3
	// maxMass bounds an unacknowledged sum, in multiples of the total mass. A larger one is forged and could overflow.
	maxMass = 1e6
)

// withLedgers is the base of rules that keep a ledger for each neighbour.
type withLedgers struct{ policy.Plain }

func ledgerOf(n *engine.Neighbour) *ledger.Ledger { return engine.PerNeighbour[ledger.Ledger](n) }

func (withLedgers) Steps(m *engine.Machine) int { return m.Settings().LocalSteps }

func (withLedgers) Save(m *engine.Machine, s *protocol.State) {
	for i, n := range m.Neighbours() {
		s.Neighbours[i].Ledger = ledgerOf(n).Save(s, n.Name)
	}
}

func (withLedgers) Load(m *engine.Machine, s protocol.State) {
	for n, saved := range m.SavedNeighbours(s) {
		ledgerOf(n).Load(s, n.Name, saved.Ledger)
	}
}

type sgp struct {
	withLedgers
	rateCap float64
	overlap uint64
	weight  float64
}

func (p *sgp) Init(m *engine.Machine) {
	if m.Joining() {
		p.weight = joinMass
	}
}

// Apply scales an update down if the accumulated mass would make it count more than rate_cap times.
func (p *sgp) Apply(m *engine.Machine, done protocol.Trained) {
	m.Advance(done, float32(min(1, p.rateCap/policy.Slowness(m, math.MaxFloat64))))
}

func (p *sgp) Publish(m *engine.Machine, steps int) {
	degree, total := m.Degree(), p.weight
	for n := range m.Live() {
		p.give(m, n, float64(total*engine.Metropolis(degree, n.Degree)))
	}
	m.Publish(steps, false)
}

func (p *sgp) give(m *engine.Machine, n *engine.Neighbour, weight float64) {
	ledgerOf(n).Give(m.Seq()+1, vec.Scaled(float32(weight), m.Params()), weight)
	p.weight -= weight
}

func (p *sgp) withinOverlap(m *engine.Machine) bool {
	return p.overlap == 0 || !m.Any(func(n *engine.Neighbour) bool {
		return n.Replica.Seq > 0 && ledgerOf(n).LastRound+p.overlap <= m.Round()
	})
}

func (p *sgp) Gather(m *engine.Machine, mix *engine.Mix) {
	for _, n := range m.Neighbours() {
		p.weight += ledgerOf(n).Pending.Weight
	}
	for _, n := range m.Neighbours() {
		if mass := &ledgerOf(n).Pending; mass.Weight != 0 {
			e := n.Replica
			e.Params = vec.Scaled(float32(1/mass.Weight), mass.Vector)
			mix.Add(n, &e, n.Arrived, mass.Weight/p.weight)
			*mass = ledger.Delta{}
		} else if n.Live {
			mix.Miss(n)
		}
	}
}

func (*sgp) Encode(m *engine.Machine, n *engine.Neighbour) (protocol.Estimate, bool) {
	return ledgerOf(n).Attach(m.Last()), true
}

// Decode keeps the received mass for the next mix.
func (p *sgp) Decode(m *engine.Machine, n *engine.Neighbour, e protocol.Estimate) (protocol.Estimate, string) {
	if e.Extra != nil && len(e.Extra) != len(m.Params()) {
		return e, protocol.ReasonWrongLength
	}
	if e.Weight > maxMass*float64(len(m.Membership().Members)) {
		return e, protocol.ReasonMalformed
	}
	l := ledgerOf(n)
	l.LastRound = m.Round()
	if mass, _ := l.Take(e); mass.Weight >= minMass && mass.Vector != nil {
		l.Pending.Add(mass)
	} else if e.Last {
		p.weight += mass.Weight // too little to move the estimate
	}
	if e.Last {
		p.absorb(m, l.Pending)
		p.absorb(m, l.Close(e.Answer))
		*l = ledger.Open(m.Seq(), m.Round())
	}
	e.Extra, e.Weight, e.Base, e.Answer = nil, 0, 0, 0
	return e, ""
}

func (*sgp) Resolve(_ *engine.Machine, n *engine.Neighbour, seq uint64, arrived bool) {
	if arrived {
		ledgerOf(n).MarkSent(seq)
	}
}

// LinkDown reclaims the unsent mass. If that did arrive, its parameters and its weight are duplicated alike.
func (p *sgp) LinkDown(m *engine.Machine, n *engine.Neighbour) {
	l := ledgerOf(n)
	p.absorb(m, l.Pending)
	p.absorb(m, l.Unsent())
	*l = ledger.Open(m.Seq(), m.Round())
}

// Rewired opens new ledgers at the current sequence number, because a former neighbour rejects an older base.
func (*sgp) Rewired(m *engine.Machine) {
	for _, n := range m.Neighbours() {
		if l := ledgerOf(n); l.Unused() {
			*l = ledger.Open(m.Seq(), m.Round())
		}
	}
}

// absorb adds mass outside a mix.
func (p *sgp) absorb(m *engine.Machine, mass ledger.Delta) {
	if mass.Weight < minMass {
		return
	}
	p.weight += mass.Weight
	params := vec.Scaled(float32(1/mass.Weight), mass.Vector)
	m.SetParams(m.Blend(m.Params(), []float32{float32(mass.Weight / p.weight)}, [][]float32{params}))
}

// HandOver gives all mass away in equal parts.
func (p *sgp) HandOver(m *engine.Machine) {
	for _, n := range m.Neighbours() {
		p.absorb(m, ledgerOf(n).Pending)
		ledgerOf(n).Pending = ledger.Delta{}
	}
	part := p.weight / float64(m.Degree())
	for n := range m.Live() {
		p.give(m, n, part)
	}
	p.weight = 0
}

func (p *sgp) Save(m *engine.Machine, s *protocol.State) {
	p.withLedgers.Save(m, s)
	s.Mass = p.weight
}

// Load treats a link that is not up as failed. A peer that handed its mass over rejoins with joinMass.
func (p *sgp) Load(m *engine.Machine, s protocol.State) {
	p.withLedgers.Load(m, s)
	p.weight = cmp.Or(s.Mass, joinMass)
	for _, n := range m.Neighbours() {
		if !n.Live {
			p.LinkDown(m, n)
		}
	}
}
