package node

import (
	"os"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/node/internal/capacity"
	"github.com/starling-ml/starling/settings"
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
	n.selectWeights()
	n.memory.bytes, n.memory.limit = capacity.Memory(os.DirFS("/"))
	return nil
}

// selectWeights sets the peer's weight if the run weighs its peers, and selects a recipe that can.
func (n *Node) selectWeights() {
	t, samples := n.config.Train, int(n.model.Samples)
	if n.task != nil && t.WeighsPeers() && (n.task.Spec.IsTable() || len(n.config.Data.Partitions) > 0) {
		samples = n.samples
	}
	if samples == 0 && t.Balance != settings.ByPeers && t.Recipe != settings.Weighted || t.Options().Pooled() {
		return
	}
	selected, ok := t.Weigh(t.Options())
	if !ok {
		notice.Advice.Sayf(n.options.Say, "warning",
			"recipe %s with these settings does not weigh peers by train.balance or by their samples, "+
				"so a small site may count as much as a large one; recipe auto does, without train.robust", t.Recipe)
		return
	}
	c := *n.config
	c.Train.Recipe, c.Train.LocalSteps, n.config = settings.Recipe(selected.Recipe), selected.LocalSteps, &c
	if n.weight = max(t.Balance.Weight(samples), 1); t.Balance == settings.ByPeers {
		n.options.Say("weights    every peer counts equally (train.balance)")
	} else if samples > 0 {
		n.options.Say("weights    every sample counts equally; this peer has %d", samples)
	}
}

// recipeOptions returns the options of the recipe with its defaults filled in.
func (n *Node) recipeOptions() consensus.Options {
	o := n.config.Train.Options()
	if c, err := consensus.Compose(o, nil); err == nil { // consensus.New reports the error
		o = c.Options
	}
	return o
}
