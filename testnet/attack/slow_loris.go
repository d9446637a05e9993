package attack

import "github.com/starling-ml/starling/consensus"

// slowLoris sends honest estimates so slowly that each occupies its receiver for minutes.
type slowLoris struct{}

// Alter implements Adversary.
func (slowLoris) Alter(_ consensus.Event, effects []consensus.Effect) []consensus.Effect {
	return effects
}

// Rate implements Dawdler.
func (slowLoris) Rate() int { return 100 }
