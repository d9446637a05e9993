package admission

import (
	"context"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// An early stream is for peers that may not know their model yet. Its handshake checks the run key, the allow list and
// the run's name, and compares nothing else. After the proofs of a private run, if any:
//
//	initiator   empty hello, proof of the name
//	responder                                    proof of the name, or refuse

// ServeEarly registers a protocol whose streams have the early handshake. handle runs in the host's Group.
func (c *Controller) ServeEarly(id protocol.ID, handle func(*transport.Stream)) {
	c.listen(id, func(s *transport.Stream) {
		defer s.Close()
		stop := s.ResetAfter(c.host.Timing.Handshake)
		_, err := c.authenticateInbound(s)
		if err == nil && c.Banned(s.Peer()) {
			err = errBanned
		}
		if err == nil {
			err = c.answerName(s, nil)
		}
		if stop(); err != nil {
			c.ReportError(s.Peer(), err)
			return
		}
		c.admitEarly(s.Peer())
		handle(s)
	})
}

// OpenEarly opens an early stream to a connected peer. ctx applies only until it returns.
func (c *Controller) OpenEarly(ctx context.Context, id peer.ID, to protocol.ID) (*transport.Stream, error) {
	ctx, cancel := context.WithTimeout(ctx, c.host.Timing.Handshake)
	defer cancel()
	stream, err := c.host.NewStream(network.WithNoDial(ctx, "the caller has dialled"), id, to)
	if err != nil {
		return nil, err
	}
	s := c.host.Wrap(stream)
	s.Restrict(minHelloLimit)
	defer context.AfterFunc(ctx, s.Reset)()
	if err = c.authenticateOutbound(s); err == nil {
		err = s.Send(wire.Hello{})
	}
	if err == nil {
		err = c.exchangeNames(s)
	}
	if err != nil {
		abort(s, err)
		return nil, err
	}
	c.admitEarly(id)
	return s, nil
}

// admitEarly keeps the connection of a lobby open, which has no other handshake.
func (c *Controller) admitEarly(id peer.ID) {
	if c.config.Lobby {
		c.Gater.Pending.Admit(id)
	}
}
