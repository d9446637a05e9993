package recipe

import (
	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/internal/policy"
)

var dpsgdRecipe = definition{
	RecipeInfo: RecipeInfo{
		Name: "dpsgd", Title: "wait for all neighbours",
		Wait:     "until every live neighbour has published for the round",
		Mix:      "the neighbours' estimates of the round, Metropolis weights",
		Equation: "x_i = sum_j w_ij (x_j - eta g_j(x_j)), w_ij = 1/(1 + max(d_i, d_j))",
		Source:   "Lian et al. 2017, 1705.09056",
		When:     "peers are equally fast; the baseline of every comparison",
		WhenNot:  "one peer is slow: all peers run at its speed",
	},
	reads:  "local_steps budget normalise timeout timeout_factor momentum",
	traits: always(Covered | WholeUpdates | Lockstep),
	build: func(Options) engine.Policy {
		return engine.Policy{Rule: policy.Lockstep{}, Wait: policy.AllPartners, Mix: policy.Lockstep{}}
	},
}
