package recipe

import (
	"errors"

	"github.com/starling-ml/starling/topology"
)

// trickleRecipe has no policy: package exchange is its state machine.
var trickleRecipe = definition{
	RecipeInfo: RecipeInfo{
		Name: "trickle", Title: "fragments in 2 to 4 bits, for large models",
		Wait: "never, unless the peers share each batch",
		Mix: "one fragment at a time with one neighbour that is ready, as often as the links and a share of the " +
			"step time allow; a peer that is c times slower has a weight of up to 1/c, " +
			"or more if its training loss is higher",
		Equation: "for one fragment: x_j += (c - 1) D_j; d = Q4(x_j - x_i); x_i += w d; x_j -= (1 - w) d",
		Source:   "this project (docs/lab/ALGORITHMS.md); the code follows Moniqua, 2002.11787",
		When:     "the model is large or the links are slow; auto selects it for large models",
		WhenNot:  "a whole model can be sent after every step: auto then gets more out of slow peers",
		Options: []Option{
			{Name: "weights", Default: "by speed and loss", Meaning: "constant: both peers move half of the way"},
			{Name: "robust", Meaning: "clip: bounds every move by the distance to an honest neighbour"},
		},
	},
	reads:    "local_steps weights rate_cap robust attackers",
	defaults: func(o *Options) { setDefault(&o.RateCap, 8) },
	traits:   always(Fragments | Covered | Pairwise | FreeRunning),
	constraint: constraint{
		"recipe trickle", Lossy, "it has its own 4-bit code; leave out the codec",
	},
	check: func(o Options, _ *topology.Graph) error {
		var p problems
		p.require(o.Weights != InverseAge, "weights inverse-age: fragments have no age; use constant, or leave it out")
		return errors.Join(p...)
	},
}

// These are the numbers of parameters from which Select prefers trickle, without and with Options.Compress.
// docs/lab/RECIPE-BENCHMARKS.md has the measurement.
const (
	LargeModel      = 4_000_000
	CompressedModel = 1_000_000
)

// Select returns the options with which a model of the given size is trained. Recipe auto becomes trickle for a large
// model, unless an option needs whole models.
func Select(o Options, params int) Options {
	least := LargeModel
	if o.Compress {
		least = CompressedModel
	}
	if params < least || !oneOf(o.Recipe, autoRecipe.Name) {
		return o
	}
	selected := o
	selected.Recipe = trickleRecipe.Name
	if _, err := Resolve(selected, nil); err != nil {
		return o
	}
	return selected
}

// Becomes reports whether Select or Weigh can turn the given recipe into the selected one.
func Becomes(given, selected string) bool {
	return given == autoRecipe.Name && (selected == trickleRecipe.Name || selected == weightedRecipe.Name)
}

// Fragmented reports whether the recipe exchanges fragments instead of whole models.
func (o Options) Fragmented() bool { return o.Recipe == trickleRecipe.Name }
