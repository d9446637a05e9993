package reach

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify/pb"
	"github.com/libp2p/go-msgio/pbio"
	ma "github.com/multiformats/go-multiaddr"
	"github.com/multiformats/go-multistream"
	"go.uber.org/zap"

	"github.com/starling-ml/starling/gossip/internal/transport"
)

// mappings finds the address that the router gives to this peer's UDP socket. Relays are connected over TCP, which is
// faster but has another mapping, so the peer asks each on a short QUIC connection from the listening socket. It uses
// a throwaway identity, or the relay could choose that connection for the peer's streams.
type mappings struct {
	service *Service

	mu     sync.Mutex // held while asking
	relays []ma.Multiaddr
	addrs  []ma.Multiaddr
	asked  time.Time
}

const (
	// mappingTTL is well below the 30 s after which routers commonly forget an idle mapping.
	mappingTTL = 5 * time.Second
	// maxIdentify is libp2p's limit for an identify message.
	maxIdentify = 8 << 10
)

// Mappings returns where each relay sees this peer's UDP socket. It may block for a few round trips.
func (s *Service) Mappings() []ma.Multiaddr {
	m, h := s.mappings, s.host
	m.mu.Lock()
	defer m.mu.Unlock()
	relays := h.RelayAddrs()
	if h.Sockets == nil || time.Since(m.asked) < mappingTTL && slices.EqualFunc(relays, m.relays, ma.Multiaddr.Equal) {
		return m.addrs
	}
	found := make([]ma.Multiaddr, len(relays))
	var asking sync.WaitGroup
	for i, addr := range relays {
		asking.Go(func() {
			var err error
			if found[i], err = m.ask(addr); err != nil {
				h.Log.Debug("cannot learn the public UDP address", zap.Stringer("relay", addr), zap.Error(err))
			}
		})
	}
	asking.Wait()
	m.addrs = slices.DeleteFunc(found, func(a ma.Multiaddr) bool { return !transport.IsQUIC(a) })
	m.relays, m.asked = relays, time.Now()
	return m.addrs
}

// ask returns the address that the relay of a circuit address observes.
func (m *mappings) ask(circuit ma.Multiaddr) (ma.Multiaddr, error) {
	h := m.service.host
	relay, _ := transport.RelayOf(circuit) // this peer made the address
	at := m.quicAddr(relay)
	if at == nil {
		return nil, errors.New("the relay has no QUIC address")
	}
	key, _, err := crypto.GenerateEd25519Key(nil)
	if err != nil {
		return nil, err
	}
	dialer, err := transport.NewQUIC(key, h.Sockets, nil, nil)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(h.Context(), h.Timing.Handshake/4)
	defer cancel()
	conn, err := dialer.Dial(ctx, at, relay.ID)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	stream, err := conn.OpenStream(ctx)
	if err != nil {
		return nil, err
	}
	var answer pb.Identify
	reader := pbio.NewDelimitedReader(multistream.NewMSSelect(stream, identify.ID), maxIdentify)
	if err := reader.ReadMsg(&answer); err != nil {
		return nil, err
	}
	return ma.NewMultiaddrBytes(answer.GetObservedAddr())
}

// quicAddr returns the relay's QUIC port at the IP address where this peer reached it, or nil.
func (m *mappings) quicAddr(relay peer.AddrInfo) ma.Multiaddr {
	reached := relay.Addrs[0]
	if transport.IsQUIC(reached) {
		return reached
	}
	var found ma.Multiaddr
	for _, addr := range m.service.host.Peerstore().Addrs(relay.ID) {
		switch {
		case !transport.IsQUIC(addr):
		case addr[0].Equal(&reached[0]):
			return addr
		case addr[0].Code() == reached[0].Code() || found == nil:
			found = reached[:1].Encapsulate(addr[1:])
		}
	}
	return found
}
