package recipe

// longBlock is the default number of local steps in recipes that communicate rarely.
const longBlock = 8

var localRecipe = definition{
	RecipeInfo: RecipeInfo{
		Name: "local", Title: "many local steps, then an average",
		Wait: quorumRecipe.Wait,
		Mix:  quorumRecipe.Mix,
		Equation: "D = H local steps from x (or those that fit a budget, times Hbar/H); " +
			"x += D; x += sum_j v_j (rep_j - x) as quorum",
		Source:  "PR-SGD, Yu, Yang, Zhu 2019, 1807.06629; FedNova 2007.07481",
		When:    "sending takes as long as several local steps",
		WhenNot: "data are skewed: peers drift apart in long blocks; use fewer steps, or gt",
		Options: []Option{{Name: "normalise", Default: "false; true with a budget and no share"}},
	},
	reads: quorumRecipe.reads,
	defaults: func(o *Options) {
		quorumDefaults(o)
		setDefault(&o.LocalSteps, longBlock)
		setDefault(&o.Normalise, o.Budget > 0 && o.Share == "" && !o.NoNormalise)
	},
	traits: quorumTraits,
	build:  buildQuorum,
}
