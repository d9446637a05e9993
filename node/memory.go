package node

import (
	"cmp"
	"fmt"
	"strings"
	"sync"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/node/internal/capacity"
)

// wholeModelCopies estimates the peak memory of a whole-model recipe, in parameter vectors. Each neighbour accounts for
// its replica and for the estimates in transit in both directions, and with a codec also for their bases.
// BenchmarkAgentMemory in cmd/starling measures it.
func wholeModelCopies(o consensus.Options, neighbours int) int {
	if o.Codec.Kind != "" {
		return 6 + 8*neighbours
	}
	return 6 + 3*neighbours
}

// memoryBudget is the memory that was available at start-up.
type memoryBudget struct {
	bytes  int64
	limit  string // its source
	warned bool
}

// checkMemory warns once if a whole-model recipe is unlikely to fit. It runs at start-up, when it assumes at least one
// neighbour, and whenever the graph changes.
func (n *Node) checkMemory() {
	o, size, neighbours := n.recipeOptions(), 4*int64(n.model.Params), max(len(n.neighbours), 1)
	copies := wholeModelCopies(o, neighbours)
	if o.Fragmented() || n.memory.warned || int64(copies)*size <= n.memory.bytes {
		return
	}
	n.memory.warned = true
	n.options.Say("memory     recipe %s needs about %s with %d neighbours (%d models of %s), and %s are available (%s); "+
		"recipe trickle needs less than one model beside a training script: %s",
		o.Recipe, checkpoint.Size(int64(copies)*size), neighbours, copies, checkpoint.Size(size),
		checkpoint.Size(n.memory.bytes), n.memory.limit, howToTrickle(n.config.Train.Options()))
}

// decideInPlace returns remote.Config.InPlace. That function runs before the trainer's memory is allocated, so it also
// warns if a whole model does not fit there.
func (n *Node) decideInPlace() func(params int) bool {
	given, dir := n.config.Train.Options(), cmp.Or(string(n.config.Worker.Memory), "/dev/shm")
	free := capacity.Space(dir)
	var warning sync.Once
	return func(params int) bool {
		fragmented := consensus.Select(given, params).Fragmented()
		if size := 4 * int64(params); size > free && !fragmented {
			warning.Do(func() {
				n.options.Say("memory     the model has %s in float32, and %s has %s free; enlarge it or set worker.memory; "+
					"recipe trickle can pass fragments instead: %s",
					checkpoint.Size(size), dir, checkpoint.Size(free), howToTrickle(given))
			})
		}
		return fragmented && n.options.InPlace
	}
}

// howToTrickle says how to change to recipe trickle, and names the options that prevent it.
func howToTrickle(o consensus.Options) string {
	o.Recipe = "trickle"
	if _, err := consensus.Compose(o, nil); err != nil {
		return fmt.Sprintf("set train.recipe: trickle on all peers, which an option prevents (%s)",
			strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	return "set train.recipe: trickle on all peers"
}
