package gossip

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"go.uber.org/zap"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/wire"
)

// Expel ends the link with a neighbour and keeps it out as one that sent too many bad packets: what it sends is in
// order and must not be used, which only the owner of the mesh can tell.
func (m *Mesh) Expel(neighbour consensus.Peer, detail string) {
	id, err := peer.Decode(string(neighbour))
	if err != nil {
		return // no neighbour of this mesh
	}
	if _, begun := m.offences.add(id, tolerance, time.Now()); begun > 0 {
		m.shutOut(id, begun, detail)
	}
}

// shutOut tells a peer that its ban has begun, and ends what there is with it.
func (m *Mesh) shutOut(id peer.ID, length time.Duration, detail string) {
	m.host.Log.Warn("peer banned", zap.Stringer("peer", id), zap.Duration("for", length), zap.String("after", detail))
	why := wire.NewRefuse(wire.CodeBanned, "banned for %v after %s", length, detail)
	m.host.Go(func() { // not waited for: the caller may be a stream of this connection
		if l := m.link(id); l != nil {
			l.expel(*why)
		}
		m.host.Disconnect(id)
	})
}
