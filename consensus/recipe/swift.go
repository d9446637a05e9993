package recipe

import (
	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/internal/policy"
)

// swiftRecipe is SWIFT (Bornstein et al. 2022, 2210.14026): a peer averages with its neighbours' newest estimates and
// never waits. The paper derives weights from each peer's activity. Metropolis weights suffice here, because a slow
// peer's estimate takes part in every mix of its neighbours.
//
// A newer estimate replaces a queued one, so a fast peer cannot fill its uplink (ASAP, 1612.08608, with one credit per
// link).
var swiftRecipe = definition{
	RecipeInfo: RecipeInfo{
		Name: "swift", Title: "wait-free mixing",
		Wait:     "never",
		Mix:      "the newest estimate of every live neighbour",
		Equation: "x += D; publish; x += sum_j w_ij (rep_j - x), at once",
		Source:   "SWIFT, 2210.14026; ASAP, 1612.08608",
		When:     "speeds differ widely and change, and links are fast",
		WhenNot:  "messages take longer than blocks: fast peers mix stale estimates repeatedly",
	},
	reads:    "local_steps weights momentum",
	defaults: func(o *Options) { setDefault(&o.Weights, Constant) },
	traits:   always(Replicas | Covered | WholeUpdates | FreeRunning),
	build: func(o Options) engine.Policy {
		mix := policy.Latest{Damped: o.Weights == InverseAge}
		return engine.Policy{Rule: policy.Plain{}, Wait: policy.NoWait, Mix: mix, Replace: true}
	},
	advise: func(o Options, w *warnings) {
		w.add(o.Momentum > 0, "W013 momentum-on-old-estimates",
			"momentum %v with swift diverges where messages take longer than blocks: leave it out, or use pulse", o.Momentum)
	},
}
