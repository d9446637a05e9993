package sim

import (
	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/train"
)

// Adversary rewrites the effects of a peer's machine.
type Adversary interface {
	Alter(ev consensus.Event, effects []consensus.Effect) []consensus.Effect
}

// Turn sets a peer's adversary, which stays across restarts. Nil makes the peer honest. Observers see the effects
// before they are rewritten.
func (n *Network) Turn(name consensus.Peer, a Adversary) { n.byName[name].adversary = a }

// Teach replaces a peer's trainer. The new one also trains the current block.
func (n *Network) Teach(name consensus.Peer, trainer train.Trainer) { n.byName[name].Trainer = trainer }
