package local

import (
	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/node"
	"github.com/starling-ml/starling/testnet/attack"
)

// Adversary adapts attack.New to node.Options.Adversary.
func Adversary(kind string, self consensus.Peer, root uint64) (node.Adversary, error) {
	return attack.New(attack.Kind(kind), self, root)
}
