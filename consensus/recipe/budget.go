package recipe

import (
	"cmp"

	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/internal/policy"
)

var budgetRecipe = definition{
	RecipeInfo: RecipeInfo{
		Name: "budget", Title: "equal training time, then an average",
		Wait:     dpsgdRecipe.Wait + "; each peer does the local steps that fit the budget",
		Mix:      dpsgdRecipe.Mix,
		Equation: "H_i = clamp(floor(T/s_i), 1, 4096); x_i = sum_j w_ij (x_j + (Hbar/H_j) D_j), D_j the update of H_j steps",
		Source:   "this project; FedNova 2007.07481",
		When:     "as a baseline: quorum and pulse are faster in simulations",
		WhenNot:  "speeds change from block to block: a peer that overestimates its speed delays all others",
		Options: []Option{
			{Name: "budget", Default: "the median time of local_steps steps"},
			{Name: "normalise", Default: "true; false with share"},
		},
	},
	reads: dpsgdRecipe.reads,
	defaults: func(o *Options) {
		setDefault(&o.LocalSteps, longBlock)
		setDefault(&o.Normalise, o.Share == "" && !o.NoNormalise)
	},
	traits: dpsgdRecipe.traits,
	build: func(Options) engine.Policy {
		return engine.Policy{Rule: budgeted{}, Wait: policy.AllPartners, Mix: policy.Lockstep{}}
	},
}

type budgeted struct{ policy.Lockstep }

func (budgeted) Steps(m *engine.Machine) int {
	return policy.StepsWithin(m, cmp.Or(m.Settings().Budget, m.MedianBlock()))
}
