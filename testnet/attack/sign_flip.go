package attack

import "github.com/starling-ml/starling/consensus"

// signFlip negates its estimate.
type signFlip struct{ rewriter }

// Alter implements Adversary.
func (s *signFlip) Alter(ev consensus.Event, effects []consensus.Effect) []consensus.Effect {
	return s.rewrite(ev, effects, func(x []float32) []float32 { return scaled(-1, x) })
}
