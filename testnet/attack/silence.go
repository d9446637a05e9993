package attack

import "github.com/starling-ml/starling/consensus"

// silence stays connected and sends heartbeats, but no messages.
type silence struct{}

// Alter implements Adversary.
func (silence) Alter(_ consensus.Event, effects []consensus.Effect) []consensus.Effect {
	var altered []consensus.Effect
	for _, effect := range effects {
		if _, ok := effect.(consensus.Send); !ok {
			altered = append(altered, effect)
		}
	}
	return altered
}
