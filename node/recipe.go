package node

import (
	"os"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/settings"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/node/internal/capacity"
)

// selectRecipe resolves recipe auto once the model's size is known. All that follows reads the selected recipe from
// the configuration, so the caller's is copied.
func (n *Node) selectRecipe() error {
	given := n.config.Train.Options()
	selected := consensus.Select(given, n.model.Params)
	if selected.Recipe != given.Recipe {
		c := *n.config
		c.Train.Recipe, n.config = settings.Recipe(selected.Recipe), &c
		n.options.Say("recipe     auto selects %s: with %d parameters (%s), exchanging fragments is faster than "+
			"exchanging whole models", selected.Recipe, n.model.Params, checkpoint.Size(4*int64(n.model.Params)))
	}
	n.memory.bytes, n.memory.limit = capacity.Memory(os.DirFS("/"))
	return nil
}

// recipeOptions returns the options of the recipe with its defaults filled in.
func (n *Node) recipeOptions() consensus.Options {
	o := n.config.Train.Options()
	if c, err := consensus.Compose(o, nil); err == nil { // consensus.New reports the error
		o = c.Options
	}
	return o
}
