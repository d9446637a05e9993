package attack

import "github.com/starling-ml/starling/consensus"

// stale keeps sending its first estimate under new sequence numbers.
type stale struct {
	rewriter
	first []float32
}

// Alter implements Adversary.
func (s *stale) Alter(ev consensus.Event, effects []consensus.Effect) []consensus.Effect {
	return s.rewrite(ev, effects, func(x []float32) []float32 {
		if s.first == nil {
			s.first = x
		}
		return s.first
	})
}
