package admission

import (
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/control"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/starling-ml/starling/gossip/internal/transport"
)

// Gater filters connections before any packet is exchanged. It refuses banned peers and records each accepted
// connection as pending. It is separate from Controller because libp2p needs it to create the host.
type Gater struct {
	Pending *PendingConns

	bans  *banList
	probe selfProbe
}

// NewGater returns the gater of the peer self in a mesh of at most that many members. It calls onDuplicate when
// another agent uses the same identity.
func NewGater(self peer.ID, members int, t transport.Timing, onDuplicate func(Duplicate)) *Gater {
	return &Gater{
		Pending: newPendingConns(transport.MaxPendingConns(members), 2*t.Handshake),
		bans:    newBanList(t.Ban),
		probe:   selfProbe{id: self, onDuplicate: onDuplicate},
	}
}

// watch tracks the connections of h and closes those that complete no handshake in time.
func (g *Gater) watch(h *transport.Host) {
	h.Network().Notify(&network.NotifyBundle{
		ConnectedF: func(_ network.Network, c network.Conn) {
			closeAsync(g.Pending.Add(c.RemoteMultiaddr(), c.RemotePeer(), c, time.Now()))
		},
		DisconnectedF: func(_ network.Network, c network.Conn) {
			g.Pending.remove(c.RemoteMultiaddr(), c.RemotePeer(), h.Connected)
		},
	})
	h.Every(min(time.Second, g.Pending.timeout/4), func(now time.Time) { closeAsync(g.Pending.Expire(now)...) })
}

var _ connmgr.ConnectionGater = (*Gater)(nil)

// InterceptPeerDial prevents dials to banned peers.
func (g *Gater) InterceptPeerDial(id peer.ID) bool { return !g.bans.banned(id, time.Now()) }

// InterceptAddrDial allows every address.
func (*Gater) InterceptAddrDial(peer.ID, ma.Multiaddr) bool { return true }

// InterceptAccept records a connection as pending before its peer is known. libp2p closes it if TLS takes more than
// 15 s. It allows a relayed connection only if the relay is a member, which has checked the other end.
func (g *Gater) InterceptAccept(conn network.ConnMultiaddrs) bool {
	if transport.IsRelayed(conn.RemoteMultiaddr()) {
		relay, _ := transport.RelayOf(conn.RemoteMultiaddr())
		return g.Pending.Admitted(relay.ID)
	}
	closer, _ := conn.(io.Closer) // for TCP, conn is the socket
	closeAsync(g.Pending.Add(conn.RemoteMultiaddr(), "", closer, time.Now()))
	return true
}

// InterceptSecured refuses banned peers and agents that use this peer's identity.
func (g *Gater) InterceptSecured(direction network.Direction, id peer.ID, conn network.ConnMultiaddrs) bool {
	if id == g.probe.id {
		return g.probe.secured(direction, conn.RemoteMultiaddr())
	}
	return !g.bans.banned(id, time.Now())
}

// InterceptUpgraded allows what InterceptSecured allowed.
func (*Gater) InterceptUpgraded(network.Conn) (bool, control.DisconnectReason) { return true, 0 }

// closeAsync closes connections without waiting for them.
func closeAsync(conns ...io.Closer) {
	for _, conn := range conns {
		if conn != nil {
			go conn.Close() //nolint:errcheck // fails only if already broken
		}
	}
}
