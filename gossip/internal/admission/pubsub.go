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

// MemberHost returns a view of the host that has streams only with admitted peers, for libp2p's own protocols.
func (c *Controller) MemberHost() host.Host { return c.pubsub.memberHost }

type memberHost struct {
	*transport.Host
	pending *PendingConns
}

// pubsubHost hides pending peers from GossipSub, which would otherwise send its subscriptions to every connected
// peer and accept messages from it.
type pubsubHost struct {
	*memberHost
	bus     event.Bus
	emitter event.Emitter
}

func newPubsubHost(h *transport.Host, pending *PendingConns) (*pubsubHost, error) {
	p := &pubsubHost{memberHost: &memberHost{h, pending}, bus: eventbus.NewBus()}
	var err error
	if p.emitter, err = p.bus.Emitter(&event.EvtPeerIdentificationCompleted{}); err != nil {
		return nil, fmt.Errorf("start the control topic: %w", err)
	}
	h.Network().Notify(&network.NotifyBundle{DisconnectedF: p.onDisconnected})
	return p, nil
}

// onDisconnected announces a peer again if another connection to it remains. GossipSub gives up on a peer whose
// stream has broken a few times.
func (p *pubsubHost) onDisconnected(_ network.Network, c network.Conn) {
	if id := c.RemotePeer(); p.Connected(id) {
		p.Go(func() {
			if transport.Sleep(p.Context(), p.Timing.Heartbeat, nil); p.pending.Admitted(id) {
				p.notify(id)
			}
		})
	}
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
func (p *memberHost) NewStream(ctx context.Context, id peer.ID, protocols ...protocol.ID) (network.Stream, error) {
	if !p.Connected(id) || !p.pending.await(ctx, id) {
		return nil, errors.New("the peer was not admitted")
	}
	return p.Host.NewStream(ctx, id, protocols...)
}

// SetStreamHandler delays each stream until its peer is admitted, because the handshake may still be running.
func (p *memberHost) SetStreamHandler(id protocol.ID, serve network.StreamHandler) {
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
