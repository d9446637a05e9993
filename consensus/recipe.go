package consensus

import (
	"fmt"
	"math"

	"github.com/starling-ml/starling/consensus/recipe"
	"github.com/starling-ml/starling/topology"
)

// Options and descriptions of recipes; see package [recipe].
type (
	Options       = recipe.Options
	PulseOptions  = recipe.PulseOptions
	CodingOptions = recipe.CodingOptions
	Late          = recipe.Late
	MixSet        = recipe.MixSet
	Weighting     = recipe.Weighting
	Robust        = recipe.Robust
	Sharing       = recipe.Sharing
	Composition   = recipe.Composition
	Warning       = recipe.Warning
	RecipeInfo    = recipe.RecipeInfo
	Option        = recipe.Option
)

// Values of options.
const (
	Abort      = recipe.Abort
	Carry      = recipe.Carry
	Skip       = recipe.Skip
	Cut        = recipe.Cut
	Mutual     = recipe.Mutual
	Latest     = recipe.Latest
	Fresh      = recipe.Fresh
	Constant   = recipe.Constant
	InverseAge = recipe.InverseAge
	Clip       = recipe.Clip
	Trim       = recipe.Trim
	NNA        = recipe.NNA
	BySpeed    = recipe.BySpeed
	ByShards   = recipe.ByShards
)

// Recipes returns all recipes, the default first.
func Recipes() []RecipeInfo { return recipe.All() }

// LookupRecipe returns the named recipe.
func LookupRecipe(name string) (RecipeInfo, bool) { return recipe.Lookup(name) }

// Compose fills in the defaults of a recipe and refuses options that are known not to converge. g may be nil.
func Compose(o Options, g *topology.Graph) (Composition, error) { return recipe.Compose(o, g) }

// Select returns the options with which a model of the given size is trained: recipe auto becomes trickle for a large
// model. A driver that handles Fragment messages calls it before New.
func Select(o Options, params int) Options { return recipe.Select(o, params) }

// Weigh returns the options for peers that count by Config.Samples, and whether the recipe can do that. Recipe auto
// becomes weighted. A driver calls it after Select.
func Weigh(o Options) (Options, bool) { return recipe.Weigh(o) }

// Becomes reports whether Select or Weigh can turn the given recipe into the selected one.
func Becomes(given, selected string) bool { return recipe.Becomes(given, selected) }

// ScalingAdvice tells a user how to change a learning rate that was tuned for a run of from peers when the run has
// to peers. Averaging enlarges the batch, not the step, so more peers at the same rate save little time.
func ScalingAdvice(from, to int) string {
	ratio := float64(to) / float64(from)
	return fmt.Sprintf("%d peers average up to %.3g times the samples of %d in a step: if the learning rate was tuned "+
		"for %d, multiply it by %.2g, or by up to %.3g with small batches", to, ratio, from, from, math.Sqrt(ratio), ratio)
}

// RobustAdvice tells a user what to do about the given number of peers in Mixed.Suspects. The rule that it
// names depends on whether the recipe exchanges fragments.
func RobustAdvice(suspects int, fragments bool) string {
	advised := Options{Robust: NNA, Attackers: suspects}
	if fragments {
		advised.Robust = Clip
	}
	return fmt.Sprintf("check their data and learning rate, or set train.robust: %s and train.attackers: %d "+
		"(every peer then needs %d neighbours)", advised.Robust, suspects, advised.Least())
}

// NoGain calls [recipe.NoGain].
func NoGain(o Options) string { return recipe.NoGain(o) }

// Batches is recipe.Batches.
type Batches = recipe.Batches

// Values of Batches.
const (
	WholeBatches  = recipe.WholeBatches
	AutoBatches   = recipe.AutoBatches
	SharedBatches = recipe.SharedBatches
)

// NoSharing returns why the other options rule out shared batches, or "" if they do not.
func NoSharing(o Options) string { return recipe.NoSharing(o) }
