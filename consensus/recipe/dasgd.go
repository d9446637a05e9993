package recipe

import (
	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/internal/policy"
	"github.com/starling-ml/starling/consensus/protocol"
)

// dasgdRecipe is DaSGD (Zhou et al. 2020, 2006.00441): a peer publishes, trains on while the estimates travel, and
// merges the average when it is complete. The paper derives the delay from the hardware. Here a peer publishes only
// after a merge, so one exchange is in flight and the delay is as many blocks as the links need.
//
// The neighbours' estimates are compared with what this peer published, so the updates made during the delay stay
// whole. With a delay of one block, x' = W x + D(x).
var dasgdRecipe = definition{
	RecipeInfo: RecipeInfo{
		Name: "dasgd", Title: "delayed averaging",
		Wait:     "never",
		Mix:      "the newest estimate of every live neighbour, relative to this peer's last published one",
		Equation: "x += D; when the exchange is complete: x += gamma sum_j w_ij (rep_j - y), y = x, publish y",
		Source:   "DaSGD, 2006.00441; the difference form is that of LOSCAR, 2605.20866",
		When:     "peers are about equally fast and messages take half a block or longer",
		WhenNot:  "data are skewed or the learning rate is near its limit: peers drift apart during the delay",
	},
	reads:    "local_steps weights gamma",
	defaults: swiftRecipe.defaults,
	traits:   always(Replicas | Covered | FreeRunning),
	build: func(o Options) engine.Policy {
		d := &dasgd{damped: o.Weights == InverseAge}
		return engine.Policy{Rule: d, Wait: policy.NoWait, Mix: d, Replace: true}
	},
}

// maxDelay is the number of blocks after which a peer merges without the estimates that are still missing.
const maxDelay = 16

// delayedGamma scales a merge that is delayed by more than one block. Training has removed part of the difference
// between the peers by then, and the full correction would overshoot.
const delayedGamma = 0.7

type dasgd struct {
	policy.Plain
	damped bool
	base   []float32 // the estimate when the exchange began; nil: it began with this block
	next   []float32 // what the next block starts from
}

// Publish does nothing: Mixed publishes after the merge.
func (*dasgd) Publish(*engine.Machine, int) {}

// Gather merges the exchange if it is complete. Stragglers are mixed after every block, or their data would count
// less the longer the delay is.
func (d *dasgd) Gather(m *engine.Machine, mix *engine.Mix) {
	mix.Base = m.Block().Start
	// A rollback or an adopted model replaces the estimate; the old base says nothing about the new one.
	if d.base == nil || &d.next[0] != &mix.Base[0] {
		d.base = mix.Base
	}
	inExchange := func(n *engine.Neighbour) bool { return n.StepTime <= 2*m.Timing().Step }
	complete := m.Last().Params == nil || m.Round() >= m.Last().Round+maxDelay ||
		!m.Any(func(n *engine.Neighbour) bool { return inExchange(n) && !n.Fresh() })
	if complete {
		mix.Base, d.base = d.base, nil
	}
	degree, block := m.Degree(), m.MedianBlock()
	for n := range m.Live() {
		if !complete && inExchange(n) {
			continue
		}
		if n.Replica.Params == nil {
			mix.Miss(n)
			continue
		}
		weight := engine.Metropolis(degree, n.Degree)
		if d.damped {
			weight = policy.Damp(weight, m.Age(n), block)
		}
		if inExchange(n) && m.Round() > m.Last().Round+1 {
			weight *= delayedGamma
		}
		ahead := n.Fresh() && n.Replica.Seq-n.Used > 1
		mix.AddReplica(n, weight)
		if ahead {
			// The neighbour publishes again only after it hears from this peer. Its estimate counts for the
			// next exchange too, or the two would take turns and count each other's progress twice.
			n.Used = n.Replica.Seq - 1
		}
	}
}

// Mixed begins the next exchange after a merge.
func (d *dasgd) Mixed(m *engine.Machine, _ *engine.Mix) {
	d.next = m.Params()
	if d.base == nil {
		m.Publish(m.Block().Done, false)
	}
}

func (d *dasgd) Save(m *engine.Machine, s *protocol.State) {
	if d.base != nil && &d.next[0] == &m.Params()[0] {
		s.SetVector("exchange", d.base)
	}
}

func (d *dasgd) Load(m *engine.Machine, s protocol.State) {
	d.base, d.next = s.Vectors["exchange"], m.Params()
}
