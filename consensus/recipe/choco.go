package recipe

import "github.com/starling-ml/starling/vec"

// chocoRecipe is CHOCO-SGD (Koloskova et al. 2019, 1902.00340, 1907.09356): recipe quorum with a sparsifying codec.
// The papers use synchronous rounds and one replica for all neighbours. Here each link has its own replica, because
// frames arrive at different times and members change.
var chocoRecipe = definition{
	RecipeInfo: RecipeInfo{
		Name: "choco", Title: "sparse differences with error feedback",
		Wait:     quorumRecipe.Wait,
		Mix:      "the newest decoded estimate of every live neighbour, with step size gamma",
		Equation: "q = C(x - xhat); xhat += q; x += gamma sum_j w_ij (xhat_j - xhat_i); v as in quasi-global momentum",
		Source:   "CHOCO-SGD 1902.00340, 1907.09356; DoubleSqueeze 1905.05957; Slim-DP 1709.09393",
		When:     "links are too slow even for one byte per value",
		WhenNot:  "one byte per value is affordable: codec int8 needs no smaller gamma",
		Options: []Option{
			{Name: "codec", Meaning: "top-k sends the values that changed most; slim also reuses most of their indices"},
			{Name: "gamma", Default: "top-k: 1.5 keep, slim: 0.6 keep"},
		},
	},
	reads: "local_steps quorum grace grace_fraction timeout timeout_factor weights momentum codec gamma",
	defaults: func(o *Options) {
		quorumDefaults(o)
		setDefault(&o.Momentum, 0.3)
		setDefault(&o.Codec.Kind, vec.TopK)
	},
	traits: quorumTraits,
	build:  buildQuorum,
}
