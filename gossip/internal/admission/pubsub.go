package admission

import (
	"context"
	"errors"
	"fmt"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/host/eventbus"

	"github.com/starling-ml/starling/gossip/internal/transport"
)

// PubsubHost returns a view of the host in which only admitted peers exist.
func (c *Controller) PubsubHost() host.Host { return c.pubsub }

// pubsubHost hides pending peers from GossipSub, which would otherwise send its subscriptions to every connected
// peer and accept messages from it.
type pubsubHost struct {
	*transport.Host
	pending *PendingConns
	bus     event.Bus
	emitter event.Emitter
}

func newPubsubHost(h *transport.Host, pending *PendingConns) (*pubsubHost, error) {
	p := &pubsubHost{Host: h, pending: pending, bus: eventbus.NewBus()}
	var err error
	if p.emitter, err = p.bus.Emitter(&event.EvtPeerIdentificationCompleted{}); err != nil {
		return nil, fmt.Errorf("start the control topic: %w", err)
	}
	return p, nil
}

// EventBus returns a bus that announces only admitted peers.
func (p *pubsubHost) EventBus() event.Bus { return p.bus }

// notify tells GossipSub about a newly admitted peer.
func (p *pubsubHost) notify(id peer.ID) {
	err := p.emitter.Emit(event.EvtPeerIdentificationCompleted{Peer: id, Protocols: pubsub.GossipSubDefaultProtocols})
	if err != nil {
		p.Log.Debug("the control topic is closed")
	}
}

// NewStream opens a stream once the peer is admitted.
func (p *pubsubHost) NewStream(ctx context.Context, id peer.ID, protocols ...protocol.ID) (network.Stream, error) {
	if !p.Connected(id) || !p.pending.await(ctx, id) {
		return nil, errors.New("the peer was not admitted")
	}
	return p.Host.NewStream(ctx, id, protocols...)
}

// SetStreamHandler delays each stream until its peer is admitted, because the handshake may still be running.
func (p *pubsubHost) SetStreamHandler(id protocol.ID, serve network.StreamHandler) {
	p.Host.SetStreamHandler(id, func(stream network.Stream) {
		ctx, cancel := context.WithTimeout(p.Context(), p.Timing.Handshake)
		admitted := p.pending.await(ctx, stream.Conn().RemotePeer())
		cancel()
		if !admitted {
			stream.Reset() //nolint:errcheck // fails only if already broken
			return
		}
		serve(stream)
	})
}
