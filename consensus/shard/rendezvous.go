package shard

import (
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/vec"
)

// rendezvous assigns each shard to the index of a member, with a probability proportional to the member's weight
// (Thaler and Ravishankar 1998; weighted by Schindelhauer and Schomaker 2005). The order of the members does not
// matter. When a member joins, leaves or changes its weight, no shard moves between two others.
func rendezvous(shards int, members []protocol.Peer, weights []float64) []int {
	owners, best := make([]int, shards), make([]float64, shards)
	for i, name := range members {
		peer := seed.Derive(0, string(name))
		for shard := range owners {
			score := weights[i] / -vec.Log(uniform(peer, shard))
			if score > best[shard] || (score == best[shard] && name < members[owners[shard]]) {
				owners[shard], best[shard] = i, score
			}
		}
	}
	return owners
}

// uniform hashes a peer's seed and a shard into (0, 1).
func uniform(peer uint64, shard int) float64 {
	return (float64(seed.Derive(peer+uint64(shard))>>12) + 0.5) / (1 << 52)
}
