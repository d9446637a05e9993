package transport

import (
	"context"
	"crypto/hkdf"
	"crypto/sha256"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/core/transport"
	basichost "github.com/libp2p/go-libp2p/p2p/host/basic"
	"github.com/libp2p/go-libp2p/p2p/host/eventbus"
	"github.com/libp2p/go-libp2p/p2p/host/peerstore/pstoremem"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	"github.com/libp2p/go-libp2p/p2p/net/upgrader"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	"github.com/libp2p/go-libp2p/p2p/transport/quicreuse"
	"github.com/libp2p/go-libp2p/p2p/transport/tcp"
	"github.com/quic-go/quic-go"
)

// stackConfig selects the parts of a stack.
type stackConfig struct {
	key         crypto.PrivKey
	muxer       network.Multiplexer
	dialTimeout time.Duration
	gater       connmgr.ConnectionGater // nil allows every connection
	limits      network.ResourceManager
	host        basichost.HostOpts
	quic, relay bool
	quicOptions []quicreuse.Option
}

// stack is a libp2p host with TCP, TLS and yamux, and optionally QUIC and relayed connections. It replaces libp2p.New,
// whose package imports WebRTC, WebTransport, WebSocket, Noise and a dependency injector.
type stack struct {
	*basichost.BasicHost
	sockets *quicreuse.ConnManager // nil without QUIC
}

// newStack starts a host that does not listen yet. The host owns c.limits and the connection manager, and newStack
// closes them if it fails.
func newStack(c stackConfig) (*stack, error) {
	c.host.EventBus = eventbus.NewBus()
	owned := []io.Closer{c.limits, c.host.ConnManager}
	connections, err := newSwarm(c)
	if err != nil {
		return nil, errors.Join(err, closeAll(owned...))
	}
	s := &stack{}
	if s.BasicHost, err = basichost.NewHost(connections, &c.host); err != nil {
		return nil, errors.Join(err, closeAll(connections, connections.Peerstore()), closeAll(owned...))
	}
	err = s.addTransports(connections, c)
	s.Start() // Close waits for the goroutines that Start begins
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func newSwarm(c stackConfig) (*swarm.Swarm, error) {
	id, err := peer.IDFromPrivateKey(c.key)
	if err != nil {
		return nil, err
	}
	store, err := pstoremem.NewPeerstore()
	if err != nil {
		return nil, err
	}
	var s *swarm.Swarm
	if err = errors.Join(store.AddPrivKey(id, c.key), store.AddPubKey(id, c.key.GetPublic())); err == nil {
		s, err = swarm.NewSwarm(id, store, c.host.EventBus,
			swarm.WithDialRanker(rankDials), swarm.WithDialTimeout(c.dialTimeout),
			swarm.WithConnectionGater(c.gater), swarm.WithResourceManager(c.limits),
			// The detectors would block UDP and IPv6 after the many dials that routers drop.
			swarm.WithUDPBlackHoleSuccessCounter(nil), swarm.WithIPv6BlackHoleSuccessCounter(nil))
	}
	if err != nil {
		return nil, errors.Join(err, store.Close())
	}
	return s, nil
}

func (s *stack) addTransports(to *swarm.Swarm, c stackConfig) error {
	add := func(t transport.Transport, err error) error {
		if err != nil {
			return err
		}
		return to.AddTransport(t)
	}
	security, err := newTLS(c.key)
	if err != nil {
		return err
	}
	muxers := []upgrader.StreamMuxer{{ID: yamux.ID, Muxer: c.muxer}}
	upgrade, err := upgrader.New([]sec.SecureTransport{security}, muxers, nil, c.limits, c.gater)
	if err != nil {
		return err
	}
	// With port reuse, a second agent on the same port would silently take half of the connections.
	if err := add(tcp.NewTCPTransport(upgrade, c.limits, nil, tcp.DisableReuseport())); err != nil {
		return err
	}
	if c.quic {
		if s.sockets, err = newSockets(c); err != nil {
			return err
		}
		if err := add(NewQUIC(c.key, s.sockets, c.gater, c.limits)); err != nil {
			return err
		}
	}
	if c.relay {
		return client.AddTransport(s.BasicHost, upgrade)
	}
	return nil
}

// newSockets returns the manager of QUIC's UDP sockets. Its keys derive from the identity, under the labels that
// libp2p uses, so that a restarted agent can reset the connections of its predecessor.
func newSockets(c stackConfig) (*quicreuse.ConnManager, error) {
	secret, err := c.key.Raw()
	if err != nil {
		return nil, err
	}
	reset, resetErr := hkdf.Key(sha256.New, secret, nil, "libp2p quic stateless reset key", sha256.Size)
	token, tokenErr := hkdf.Key(sha256.New, secret, nil, "libp2p quic token generator key", sha256.Size)
	if err := errors.Join(resetErr, tokenErr); err != nil {
		return nil, err
	}
	limited := []quicreuse.Option{
		quicreuse.ConnContext(c.chargeHandshake), quicreuse.VerifySourceAddress(c.limits.VerifySourceAddress),
	}
	return quicreuse.NewConnManager(quic.StatelessResetKey(reset), quic.TokenGeneratorKey(token),
		slices.Concat(limited, c.quicOptions)...)
}

// chargeHandshake counts an inbound QUIC connection against the limits from its first packet. The transport would count
// it only after the handshake. ctx ends with the connection.
func (c stackConfig) chargeHandshake(ctx context.Context, from *quic.ClientInfo) (context.Context, error) {
	remote, _ := quicreuse.ToQuicMultiaddr(from.RemoteAddr, quic.Version1) // without one, only the totals apply
	charged, err := c.limits.OpenConnection(network.DirInbound, false, remote)
	if err == nil {
		context.AfterFunc(ctx, charged.Done)
		ctx = network.WithConnManagementScope(ctx, charged)
	}
	return ctx, err
}

// Close closes the connections first. Identify would otherwise wait for its pushes to silent peers to time out, and
// QUIC needs the UDP sockets to notify its peers.
func (s *stack) Close() error {
	err := closeAll(s.Network(), s.BasicHost)
	if s.sockets != nil {
		err = errors.Join(err, s.sockets.Close())
	}
	return err
}

func closeAll(closers ...io.Closer) (err error) {
	for _, c := range closers {
		err = errors.Join(err, c.Close())
	}
	return err
}
