package recipe

import "fmt"

// Batches says whether the peers of a run with a clock divide each batch among them.
type Batches string

// Values of Batches. The empty one means WholeBatches.
const (
	WholeBatches  Batches = "whole"  // never
	AutoBatches   Batches = "auto"   // if that saves more time than the gain
	SharedBatches Batches = "shared" // however slow the links are
)

// MayShare reports whether the setting lets peers divide batches.
func (b Batches) MayShare() bool { return b == AutoBatches || b == SharedBatches }

// NoSharing returns why the other options rule out shared batches, or "" if they do not.
func NoSharing(o Options) string {
	switch {
	case o.Recipe != autoRecipe.Name && !o.Fragmented():
		return fmt.Sprintf("recipe %s does not share them", o.Recipe)
	case o.Robust != "":
		return "a robust rule needs equal weights"
	case o.Share != "":
		return "train.share divides the data"
	case o.LocalSteps > 1:
		return "train.local_steps is above 1"
	case o.Schedule.Kind != "":
		return "the topology changes with every round"
	}
	return ""
}
