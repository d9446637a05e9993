package gossip

import (
	"context"

	"github.com/libp2p/go-libp2p/core/protocol"
	"go.uber.org/zap"

	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/transport"
)

// moveProtocol is a stream on a direct connection that continues its opener's relayed frames stream. The session goes
// on, so no message is lost and the reader of Events sees no Down.
const moveProtocol protocol.ID = "/starling/1/move"

// leaveRelay moves a session's relayed outbound stream to a direct connection as soon as there is one.
func (s *session) leaveRelay(stream *transport.Stream) {
	l, host := s.link, s.link.mesh.host
	if !s.awaitUp() { // the neighbour must have attached the stream
		return
	}
	for ; s.ctx.Err() == nil; s.sleep(host.Timing.Heartbeat / 4) {
		if !host.HasDirect(l.id) {
			continue
		}
		ctx, cancel := context.WithTimeout(s.ctx, host.Timing.Handshake)
		next, remote, err := l.mesh.admission.OpenStream(ctx, l.id, moveProtocol)
		cancel()
		if err != nil {
			host.Log.Debug("cannot leave the relay", zap.String("peer", string(l.peer)), zap.Error(err))
			s.sleep(host.Timing.Heartbeat)
			continue
		}
		if remote.Incarnation != s.remote.Incarnation || !stream.Move(next) {
			next.Reset()
			continue
		}
		host.Log.Info("link left the relay", zap.String("peer", string(l.peer)))
		return
	}
}

// onMove continues the inbound stream of a session on a new one.
func (m *Mesh) onMove(next *transport.Stream, remote identity.Record) {
	if l := m.link(next.Peer()); l == nil || !l.acceptMove(next, remote) {
		next.Reset()
	}
}

func (l *link) acceptMove(next *transport.Stream, remote identity.Record) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.session
	return s != nil && s.streams[inbound] != nil && s.remote.Incarnation == remote.Incarnation &&
		s.streams[inbound].AcceptMove(next)
}
