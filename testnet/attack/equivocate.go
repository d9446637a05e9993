package attack

import (
	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/seed"
)

// equivocate sends each neighbour its estimate times a different factor between -3 and 3.
type equivocate struct {
	attacker
	rewriter
}

// Alter implements Adversary.
func (q *equivocate) Alter(ev consensus.Event, effects []consensus.Effect) []consensus.Effect {
	return q.rewritePerPeer(ev, effects, func(e consensus.Estimate, to consensus.Peer) consensus.Estimate {
		times := float32(6*seed.Stream(q.seed, "attack", string(q.self), string(to)).Float64() - 3)
		e.Params = scaled(times, e.Params)
		if e.Extra != nil {
			e.Extra = scaled(times, e.Extra)
		}
		return e
	})
}
