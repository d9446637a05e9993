package recipe

import (
	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/internal/policy"
)

var quorumRecipe = definition{
	RecipeInfo: RecipeInfo{
		Name: "quorum", Title: "wait for the fastest neighbours, mix with all",
		Wait:     "for fresh estimates from half of the neighbours, then a grace period",
		Mix:      "the newest estimate of every live neighbour, damped by its age",
		Equation: "x += sum_j w_ij/(1 + max(0, a_j - 2m)/m) (rep_j - x)",
		Source:   "SWIFT; Decoupled DiLoCo; quasi-global momentum 2102.04761",
		When:     "a simple rule suffices: slow peers block no round, and their data stay in the model",
		WhenNot:  "only a much slower peer has some class: pulse gives that peer more weight",
	},
	reads:    "local_steps budget normalise quorum grace grace_fraction timeout timeout_factor mix weights momentum",
	defaults: quorumDefaults,
	traits:   quorumTraits,
	build:    buildQuorum,
}

func quorumDefaults(o *Options) {
	setDefault(&o.Mix, Latest)
	setDefault(&o.Weights, InverseAge)
}

func quorumTraits(o Options) Trait {
	if o.Mix == Fresh {
		return WholeUpdates
	}
	return WholeUpdates | Replicas | Covered
}

func buildQuorum(o Options) engine.Policy {
	mix := policy.Latest{OnlyFresh: o.Mix == Fresh, Damped: o.Weights == InverseAge}
	return engine.Policy{Rule: policy.Plain{}, Wait: quorumWait(o), Mix: mix, Replace: true}
}

func quorumWait(o Options) *policy.Quorum {
	return &policy.Quorum{Size: policy.CountOrHalf(o.Quorum), Grace: o.Grace, GraceFraction: o.GraceFraction}
}
