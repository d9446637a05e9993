package transport

import (
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/starling-ml/starling/wire"
)

// Dial connects to a peer unless it is already connected. It clears libp2p's back-off, which blocks an address for
// seconds after one failure; callers use Backoff instead.
func (h *Host) Dial(ctx context.Context, info peer.AddrInfo) error {
	if h.Connected(info.ID) {
		return nil
	}
	if s, ok := h.Network().(*swarm.Swarm); ok {
		s.Backoff().Clear(info.ID)
	}
	ctx, cancel := context.WithTimeout(ctx, h.Timing.Handshake)
	defer cancel()
	return h.Connect(network.WithDialPeerTimeout(ctx, h.Timing.Handshake), info)
}

// Connected reports whether there is a connection to a peer.
func (h *Host) Connected(id peer.ID) bool {
	return h.Network().Connectedness(id) == network.Connected
}

// DialableAddrs returns as many of the host's addresses as fit in a member record.
func (h *Host) DialableAddrs() []string {
	var addrs []string
	for _, addr := range h.Addrs() {
		if s := addr.String(); len(addrs) < wire.MaxAddresses && len(s) <= wire.MaxAddress {
			addrs = append(addrs, s)
		}
	}
	return addrs
}

// Disconnect closes all connections to a peer.
func (h *Host) Disconnect(id peer.ID) {
	h.Network().ClosePeer(id) //nolint:errcheck // fails only if the connection is already broken
}

// OnConnectionChange calls f whenever a connection to a peer opens or closes. f must not block.
func (h *Host) OnConnectionChange(f func(peer.ID)) {
	notify := func(_ network.Network, c network.Conn) { f(c.RemotePeer()) }
	h.Network().Notify(&network.NotifyBundle{ConnectedF: notify, DisconnectedF: notify})
}

// Location formats an address for messages: as its IP address, if it has one.
func Location(at ma.Multiaddr) string {
	if ip, err := manet.ToIP(at); err == nil {
		return ip.String()
	}
	return at.String()
}

// Dial delays of the less preferred transports.
const (
	quicDelay  = 300 * time.Millisecond
	relayDelay = 500 * time.Millisecond
)

// rankDials orders addresses as TCP, QUIC, relay, and dials those of one kind together. TCP is first because QUIC
// needs 2.5 times the CPU time for bulk data.
func rankDials(addrs []ma.Multiaddr) []network.AddrDelay {
	ranked := make([]network.AddrDelay, 0, len(addrs))
	for _, addr := range addrs {
		ranked = append(ranked, network.AddrDelay{Addr: addr, Delay: dialDelay(addr)})
	}
	slices.SortStableFunc(ranked, func(a, b network.AddrDelay) int { return int(a.Delay - b.Delay) })
	if len(ranked) > 0 { // dial the best available address immediately
		first := ranked[0].Delay
		for i := range ranked {
			ranked[i].Delay -= first
		}
	}
	return ranked
}

func dialDelay(addr ma.Multiaddr) time.Duration {
	switch {
	case hasProtocol(addr, ma.P_CIRCUIT):
		return relayDelay
	case hasProtocol(addr, ma.P_TCP):
		return 0
	case manet.IsIPLoopback(addr):
		return quicDelay / 10
	}
	return quicDelay
}

func hasProtocol(addr ma.Multiaddr, protocol int) bool {
	_, err := addr.ValueForProtocol(protocol)
	return err == nil
}
