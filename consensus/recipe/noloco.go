package recipe

import (
	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/internal/policy"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// nolocoRecipe is NoLoCo (Kolehmainen et al. 2025, 2506.10911): DiLoCo without a global average. A long block is one
// gradient for an outer optimiser with momentum, whose slow weights are averaged in random pairs.
//
// The paper's partners wait for each other. Here they use the exchange of adpsgd, which moves their velocities along
// with their weights and preserves both means. A partner takes part even while it trains: pairing only idle peers
// would form groups of equal speed that never mix.
var nolocoRecipe = definition{
	RecipeInfo: RecipeInfo{
		Name: "noloco", Title: "many local steps, outer momentum, pairwise averaging",
		Wait: adpsgdRecipe.Wait,
		Mix:  "one random live neighbour per block: both move by half the outer rate times the difference",
		Equation: "v = a v + b c D; x += v; then d = b (r-s)/2; x_i += d, v_i += d, x_j -= d, v_j -= d; " +
			"a = outer_momentum, b = outer_rate, c = clip(s_i/m_i, 1/rate_cap, rate_cap)",
		Source:  "NoLoCo, 2506.10911; the wait-free exchange and the factor c are this project's",
		When:    "links are very slow: one message each way in many local steps",
		WhenNot: "short blocks are affordable, where adpsgd agrees better, or a peer slower than rate_cap has unique data",
		Options: []Option{exchangeTimeout},
	},
	reads: "local_steps outer_rate outer_momentum rate_cap timeout timeout_factor",
	defaults: func(o *Options) {
		setDefault(&o.RateCap, 2)
		setDefault(&o.LocalSteps, longBlock)
		setDefault(&o.OuterRate, 0.7)
		setDefault(&o.OuterMoment, 0.5)
		adpsgdRecipe.defaults(o)
	},
	traits:     adpsgdRecipe.traits,
	constraint: adpsgdRecipe.constraint,
	build: func(o Options) engine.Policy {
		l := &noloco{rate: float32(o.OuterRate), momentum: float32(o.OuterMoment)}
		l.adpsgd = adpsgd{weight: o.OuterRate * requestWeight, rateCap: o.RateCap}
		return engine.Policy{Rule: l, Wait: policy.NoWait, Mix: l, Link: l, SkipBusy: true}
	},
	advise: adpsgdRecipe.advise,
}

// noloco keeps the slow weights in the estimate.
type noloco struct {
	adpsgd
	rate, momentum float32
	velocity       []float32 // nil: zero
}

// Apply takes an outer step with the block's update as its gradient.
func (l *noloco) Apply(m *engine.Machine, done protocol.Trained) {
	slow := m.Params()
	l.adpsgd.Apply(m, done)
	velocity := vec.Difference(l.rate, slow, m.Params())
	for i, v := range l.velocity {
		velocity[i] += float32(l.momentum * v)
	}
	l.velocity = velocity
	m.SetParams(vec.Plus(slow, velocity))
}

// Receive adds the move of an exchange to the velocity.
func (l *noloco) Receive(m *engine.Machine, from *engine.Neighbour, message protocol.Message) string {
	before := m.Params()
	reason := l.adpsgd.Receive(m, from, message)
	if &before[0] != &m.Params()[0] {
		if l.velocity == nil {
			l.velocity = make([]float32, len(before))
		}
		l.velocity = vec.MoveBy(l.velocity, 1, before, m.Params())
	}
	return reason
}

func (l *noloco) Save(m *engine.Machine, s *protocol.State) {
	l.adpsgd.Save(m, s)
	s.SetVector("velocity", l.velocity)
}

func (l *noloco) Load(m *engine.Machine, s protocol.State) {
	l.adpsgd.Load(m, s)
	l.velocity = s.Vectors["velocity"]
}
