package gossip

import (
	"fmt"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/starling-ml/starling/consensus"
)

// Access is who may take part in a run. The zero value lets in everybody who trains the same model under
// the same run name.
type Access struct {
	// Key is what all peers of a private run hold. Nobody is told anything about the run before it has
	// proved that it holds the key.
	Key RunKey
	// Allow are the only peers that may take part; without any, every peer may.
	Allow []consensus.Peer
}

// CheckPeer tells why a text is no peer id.
func CheckPeer(id string) error {
	if _, err := peer.Decode(id); err != nil {
		return fmt.Errorf("%q is no peer id like 12D3KooWPjce", id)
	}
	return nil
}
