package recipe

import (
	"errors"
	"fmt"

	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/internal/policy"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/topology"
	"github.com/starling-ml/starling/vec"
)

// d2Recipe is D2 (Tang et al. 2018, 1803.07068). With D for a block's update and c for the sum of all earlier mixing
// steps, the paper's x(t+1) = W (2x(t) - x(t-1) - eta g(t) + eta g(t-1)) becomes
//
//	h = x + D + c;  x = W h;  c += W h - h
//
// At consensus, c replaces a peer's own gradient by the mean gradient. The paper's form computes c as a difference of
// estimates, whose rounding errors accumulate in the mean. A sum of differences rounds far less.
//
// Convergence needs the eigenvalues of W to exceed -1/3, which those of (I+W)/2 always do.
var d2Recipe = definition{
	RecipeInfo: RecipeInfo{
		Name: "d2", Title: "dpsgd without the bias of skewed data",
		Wait:     dpsgdRecipe.Wait,
		Mix:      "the neighbours' estimates of the round, by (I+W)/2",
		Equation: "h = x + D + c; x = (I+W)/2 h; c += (I+W)/2 h - h",
		Source:   "D2, Tang et al. 2018, 1803.07068; the reset when members change is this project's",
		When:     "data are skewed, peers are equally fast and members do not change: it reaches the exact optimum",
		WhenNot:  "one peer is slow, which slows all peers, or members change, which resets the correction",
	},
	reads:  "local_steps full_w timeout timeout_factor",
	traits: always(Covered | Lockstep | Conserved),
	constraint: constraint{
		name: "d2", excludes: Scheduled,
		explanation: "its correction needs the same weights in all rounds; use recipe gt, or no schedule",
	},
	check: func(o Options, g *topology.Graph) error {
		if !o.FullW || g == nil {
			return nil
		}
		return checkFullW(g)
	},
	build: func(o Options) engine.Policy {
		d := &d2{fullW: o.FullW}
		return engine.Policy{Rule: d, Wait: policy.AllPartners, Mix: d, Link: d}
	},
}

// minEigenvalue is just above the bound of the paper's assumption 1: a ring of four is at -1/3 and does not converge.
const minEigenvalue = -1.0/3 + 1e-6

func checkFullW(g *topology.Graph) error {
	const advice = "d2 diverges at -1/3 and below; leave full_w out, d2 then mixes with (I+W)/2"
	switch least, known := topology.SmallestEigenvalue(g); {
	case !known:
		return errors.New("full_w on a graph whose smallest eigenvalue could not be found: " + advice)
	case least <= minEigenvalue:
		return fmt.Errorf("full_w on a graph whose weights have the eigenvalue %.3f: "+advice, least)
	}
	return nil
}

type d2 struct {
	policy.Corrected
	fullW bool
	c, h  []float32 // as in the equation; nil: zero

	graph *topology.Graph // for which lazy was decided
	lazy  bool            // mix with (I+W)/2
}

func (d *d2) Apply(m *engine.Machine, done protocol.Trained) {
	before := m.Round()
	d.Corrected.Apply(m, done)
	if m.Round() != before {
		d.c = nil
	}
	d.h = vec.Plus(m.Params(), d.c)
	m.SetParams(d.h)
}

func (d *d2) Gather(m *engine.Machine, mix *engine.Mix) {
	d.Corrected.Gather(m, mix)
	if g := m.Membership().Graph; g != d.graph { // a change of members can make W unstable
		d.graph, d.lazy = g, !d.fullW || checkFullW(g) != nil
	}
	if d.lazy {
		for i, w := range mix.Weights {
			mix.SetWeight(i, w/2)
		}
	}
}

// Mixed suspends the correction until a pending reset, because an unbalanced one moves the estimate in every round.
func (d *d2) Mixed(m *engine.Machine, mix *engine.Mix) {
	if d.TakeReset(m) || d.ResetPending() || len(mix.Missing) > 0 {
		d.c = nil
		return
	}
	d.c = policy.Accumulate(d.c, 1, mix.Weights, d.h, mix.Inputs)
}

func (d *d2) Save(m *engine.Machine, s *protocol.State) {
	d.Corrected.Save(m, s)
	s.SetVector("correction", d.c)
}

func (d *d2) Load(m *engine.Machine, s protocol.State) {
	d.Corrected.Load(m, s)
	d.c = s.Vectors["correction"]
}
