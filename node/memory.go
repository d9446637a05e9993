package node

import (
	"cmp"
	"fmt"
	"strings"
	"sync"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/node/internal/capacity"
)

// wholeModelCopies estimates the peak memory of a whole-model recipe, in parameter vectors. It assumes slow links, on
// which each neighbour has an estimate in transit beside its replica. The constants are fitted to
// BenchmarkAgentMemory in cmd/starling.
func wholeModelCopies(o consensus.Options, neighbours int) int {
	copies := 9 + 2*neighbours
	switch {
	case o.Recipe == "sgp" || o.RunningSums: // a ledger per link
		return 19 + 12*neighbours
	case o.Recipe == "gt":
		return 9 + 8*neighbours
	case o.Codec.Kind != "" && o.Robust != "": // a mix copies each replica
		copies = 12 + 3*neighbours
	case o.Codec.Kind != "":
		copies = 12 + 2*neighbours
	}
	if o.Recipe == "auto" {
		copies += 2 * (neighbours / 2) // past estimates of distant neighbours, which at most half of them are
		copies++                       // the moving average of a model whose learning rate is near its limit
	}
	return copies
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
	notice.Warning.Sayf(n.options.Say, "memory",
		"recipe %s needs about %s with %d neighbours (%d models of %s), and %s are available (%s); "+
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
				notice.Warning.Sayf(n.options.Say, "memory",
					"the model has %s in float32, and %s has %s free; enlarge it or set worker.memory; "+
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
