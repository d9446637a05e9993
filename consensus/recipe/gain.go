package recipe

import "fmt"

// NoGain returns why a recipe's peers must not raise their learning rate in a run with a clock, or "" if they may. The
// gain assumes that the average advances with the steps of the fastest peers, at the trainer's own learning rate.
func NoGain(o Options) string {
	if o.Recipe == "" || oneOf(o.Recipe, autoRecipe.Name, trickleRecipe.Name, weightedRecipe.Name, dpsgdRecipe.Name) {
		return ""
	}
	return fmt.Sprintf("recipe %s does not advance the average at the pace of the fastest peer, "+
		"or rescales updates itself", o.Recipe)
}
