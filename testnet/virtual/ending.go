package virtual

import (
	"cmp"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/testnet/results"
)

// finish lets the running peers take their final average, and scores the final models of all honest peers.
func (r *simulation) finish() (*results.Final, error) {
	r.stoppedAt = max(r.network.Now(), 1)
	r.network.FinishAll()
	if err := cmp.Or(r.cancelled(), r.network.Err()); err != nil {
		return nil, err
	}
	var models [][]float32
	for _, m := range r.plan.Members {
		name := consensus.Peer(m.Name)
		if x := r.network.Final(name); x != nil && !r.attackers[name] {
			models = append(models, x)
		}
	}
	return results.EvaluateFinal(r.task, models)
}
