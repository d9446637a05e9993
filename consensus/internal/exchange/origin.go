package exchange

import (
	"math/bits"

	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

// Peers that load the same pretrained model, or use the same seed, need not send it to each other. A fetch carries a
// hash of the joining peer's parameters. A donor that began with the same ones a few rounds ago answers with an accept
// instead of a part, and the joining peer starts at once.

// planHashes computes the origin, before the first fetch and the first block.
func (m *Machine) planHashes() {
	if m.join.hashed {
		return
	}
	for index := range m.layout.Count {
		m.add(protocol.Task{Op: protocol.OpHash, Index: index}, func(out protocol.Outcome) {
			m.origin, m.join.hashed = bits.RotateLeft64(m.origin, 1)+out.Hash, true
		})
	}
}

// claimedOrigin returns the hash for a fetch. Under a robust rule there is none, because one neighbour's word that the
// parameters match must not end the join.
func (m *Machine) claimedOrigin() uint64 {
	if m.phase != protocol.PhaseJoining || m.config.Attackers > 0 {
		return 0
	}
	return m.origin
}

// beganWith reports whether this peer's model is still close to the parameters with the given hash.
func (m *Machine) beganWith(origin uint64) bool {
	return origin != 0 && origin == m.origin && m.phase == protocol.PhaseTraining && max(m.round, m.heard) <= minLag
}

// receiveMatch handles the accept of a fetch.
func (m *Machine) receiveMatch(n *neighbour, f protocol.Fragment) string {
	if _, ok := n.requested[f.Index]; !ok {
		return protocol.ReasonNoExchange
	}
	delete(n.requested, f.Index)
	if f.ID != 0 && f.ID == m.claimedOrigin() {
		m.join.twin = n.name
	} else { // it sends a part in response to the next fetch
		m.origin, n.resumeAt = 0, max(n.resumeAt, m.now.Add(health.PollInterval))
	}
	return ""
}
