package recipe

import (
	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/internal/policy"
)

// cutoffRecipe is the dynamic cutoff of Teng and Wood (1803.04209), applied by each peer: it waits for the number c of
// neighbours that maximises throughput, c/E[T_(c)]. The paper predicts times with a generative model trained for one
// cluster, and drops late updates. Here the times are empirical, and a late update is mixed when it arrives.
var cutoffRecipe = definition{
	RecipeInfo: RecipeInfo{
		Name: "cutoff", Title: "a quorum chosen from predicted arrival times",
		Wait: "for the number c of fresh estimates that maximises (c+1) over the expected time",
		Mix:  "fresh estimates in full, older ones at an eighth or less; a late peer catches up before it publishes",
		Equation: "c = argmax (c+1)/(t + E[R_(c)]), t: since the block began, R_(c): c-th smallest remaining time, " +
			"given how long each neighbour has been silent; x += sum_j w_ij (rep_j - x)",
		Source: "Teng and Wood 2018, 1803.04209",
		When:   "groups of peers slow down together, so that no fixed quorum suits",
		WhenNot: "slow peers' data must count equally: they count by steps done, unless weights is constant. With " +
			"independent step times it only matches the best fixed cutoff",
		Options: []Option{
			{Name: "quorum", Default: "by forecast", Meaning: "a fixed number of neighbours to wait for, as a baseline"},
			{Name: "weights", Meaning: "inverse-age: late neighbours count less; constant: all count alike"},
		},
	},
	reads:    "local_steps budget normalise quorum timeout timeout_factor weights momentum",
	defaults: func(o *Options) { setDefault(&o.Weights, InverseAge) },
	traits:   quorumTraits,
	build: func(o Options) engine.Policy {
		f, mix := newForecast(o)
		f.Value = func(fresh int) float64 { return float64(fresh + 1) }
		return engine.Policy{Rule: f, Wait: f, Mix: mix, Replace: true}
	},
}

func newForecast(o Options) (*policy.Forecast, engine.MixSet) {
	// Attackers answer first, so a robust rule must not favour early estimates or be bypassed by catching up.
	if o.Weights == Constant || o.Robust != "" {
		return &policy.Forecast{Fixed: o.Quorum}, policy.Latest{Damped: o.Weights == InverseAge}
	}
	return &policy.Forecast{Fixed: o.Quorum, CatchUp: true}, policy.OnTime{}
}
