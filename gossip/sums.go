package gossip

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/transport"
)

// sumsProtocol carries the messages of two neighbours that share batches. The initiator first sends one zero byte.
const sumsProtocol protocol.ID = "/starling/1/sums"

// sumsIdleTimeout never ends a stream, because the heartbeats of the link show whether the neighbour is alive.
const sumsIdleTimeout = 365 * 24 * time.Hour

var errDirect = errors.New("a direct connection has replaced the relay")

// sumStream fails on a relay once there is a direct connection, so that its user opens another.
type sumStream struct {
	*transport.Stream
	host    *transport.Host
	relayed bool
}

func (m *Mesh) newSumStream(s *transport.Stream) sumStream {
	s.SetIdleTimeout(sumsIdleTimeout)
	s.SetWriteTimeout(m.host.Timing.Stall)
	s.LimitUpload()
	s.LimitDownload()
	s.AllowThrottle(m.host.Context().Done())
	return sumStream{Stream: s, host: m.host, relayed: s.Relayed()}
}

func (s sumStream) Write(b []byte) (int, error) {
	if s.relayed && s.host.HasDirect(s.Peer()) {
		return 0, errDirect
	}
	return s.Stream.Write(b)
}

func (s sumStream) Close() error {
	s.Reset()
	return nil
}

// ServeSums passes the streams that neighbours open with OpenSums to serve, which must close them.
func (m *Mesh) ServeSums(serve func(consensus.Peer, io.ReadWriteCloser)) {
	m.admission.Serve(sumsProtocol, nil, func(s *transport.Stream, _ identity.Record) {
		defer context.AfterFunc(m.host.Context(), s.Reset)()
		l := m.link(s.Peer())
		if _, err := io.ReadFull(s, make([]byte, 1)); err != nil || l == nil {
			s.Reset()
			return
		}
		serve(l.peer, m.newSumStream(s))
	})
}

// OpenSums opens a stream for summing gradients with a linked neighbour. It blocks on the network.
func (m *Mesh) OpenSums(ctx context.Context, to consensus.Peer) (io.ReadWriteCloser, error) {
	id, err := peer.Decode(string(to))
	if err != nil {
		return nil, err
	}
	s, _, err := m.admission.OpenStream(ctx, id, sumsProtocol)
	if err != nil {
		return nil, err
	}
	if _, err := s.Write([]byte{0}); err != nil {
		s.Reset()
		return nil, err
	}
	return m.newSumStream(s), nil
}
