package attack

import (
	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/train/data"
)

// labelFlip follows the protocol but trains on wrong labels. It reverses the order of classes, or negates regression
// targets.
type labelFlip struct{}

// Alter implements Adversary.
func (labelFlip) Alter(_ consensus.Event, effects []consensus.Effect) []consensus.Effect {
	return effects
}

// Learns implements DataPoisoner.
func (labelFlip) Learns(own data.Subset) data.Subset {
	last := float32(len(own.Classes) - 1)
	if own.Classes == nil {
		last = 0
	}
	return own.Relabelled(func(y float32) float32 { return last - y })
}
