package attack

import "github.com/starling-ml/starling/consensus"

// explode multiplies its estimate by a million, like a peer whose training diverges.
type explode struct{ rewriter }

// Alter implements Adversary.
func (x *explode) Alter(ev consensus.Event, effects []consensus.Effect) []consensus.Effect {
	return x.rewrite(ev, effects, func(params []float32) []float32 { return scaled(1e6, params) })
}
