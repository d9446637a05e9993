package reach

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	"github.com/libp2p/go-libp2p/p2p/protocol/holepunch"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	ma "github.com/multiformats/go-multiaddr"
	"go.uber.org/zap"

	"github.com/starling-ml/starling/gossip/internal/transport"
)

// puncher replaces relayed connections with direct ones. DCUtR tries when a relayed connection opens. The puncher
// gives it this peer's addresses, and tries again later, because a router or a firewall may change.
type puncher struct {
	service *Service
	dcutr   *holepunch.Service
	retries map[peer.ID]*retry // only tick uses it

	mu        sync.Mutex
	exchanged map[peer.ID]time.Time // when the peers last exchanged addresses for a punch
	punched   map[network.Conn]bool
}

type retry struct {
	at    time.Time
	delay time.Duration
}

// maxPunchAddrs bounds the addresses to which a peer can make this one send.
const maxPunchAddrs = 8

func newPuncher(s *Service) *puncher {
	return &puncher{service: s, exchanged: map[peer.ID]time.Time{}, punched: map[network.Conn]bool{}}
}

func (p *puncher) start() (err error) {
	s, h := p.service, p.service.host
	identified, ok := h.Host.(interface{ IDService() identify.IDService })
	if !ok {
		return errors.New("the host has no identify service")
	}
	// DCUtR polls at up to 5 s until the host has an address. A placeholder starts it now; FilterLocal replaces it.
	placeholder := func() []ma.Multiaddr { return []ma.Multiaddr{ma.StringCast("/ip4/0.0.0.0")} }
	p.dcutr, err = holepunch.NewService(s.admission.MemberHost(), identified.IDService(), placeholder,
		holepunch.WithAddrFilter(p), holepunch.DirectDialTimeout(p.timeout()))
	if err != nil {
		return err
	}
	s.closers = append(s.closers, p.dcutr)
	h.Network().Notify(&network.NotifyBundle{ConnectedF: p.onConnected})
	h.Every(h.Timing.Heartbeat, p.tick)
	return nil
}

func (p *puncher) timeout() time.Duration { return p.service.host.Timing.Handshake / 4 }

// FilterLocal implements holepunch.AddrFilter. A public interface address may be behind a firewall, as IPv6 at home is.
func (p *puncher) FilterLocal(peer.ID, []ma.Multiaddr) []ma.Multiaddr {
	return punchable(slices.Concat(p.service.Mappings(), p.service.host.DirectAddrs()))
}

// FilterRemote implements holepunch.AddrFilter.
func (p *puncher) FilterRemote(id peer.ID, addrs []ma.Multiaddr) []ma.Multiaddr {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.exchanged[id] = time.Now()
	return punchable(addrs)
}

// punchable returns the public QUIC addresses. TCP cannot punch, because dials do not use the listening port.
func punchable(addrs []ma.Multiaddr) []ma.Multiaddr {
	addrs = ma.Unique(ma.FilterAddrs(addrs, transport.IsQUIC, transport.IsPublic))
	return addrs[:min(len(addrs), maxPunchAddrs)]
}

func (p *puncher) onConnected(_ network.Network, c network.Conn) {
	if transport.IsRelayed(c.RemoteMultiaddr()) { // asking during the punch would distort its timing
		p.service.host.Go(func() { p.service.Mappings() })
	}
	p.service.Punched(c)
}

// Punched reports whether a connection was opened by a hole punch.
func (s *Service) Punched(c network.Conn) bool {
	p, at := s.puncher, c.RemoteMultiaddr()
	p.mu.Lock()
	defer p.mu.Unlock()
	punched, known := p.punched[c]
	if !known {
		_, exchanged := p.exchanged[c.RemotePeer()]
		punched = exchanged && transport.IsQUIC(at) && transport.IsPublic(at)
		p.punched[c] = punched
	}
	return punched
}

// tick starts the retries that are due, for peers that this one needs and reaches only through a relay.
func (p *puncher) tick(now time.Time) {
	h := p.service.host
	p.mu.Lock()
	maps.DeleteFunc(p.punched, func(c network.Conn, _ bool) bool { return c.IsClosed() })
	// libp2p keeps the exchanged addresses that long, and any dial may use them.
	maps.DeleteFunc(p.exchanged, func(_ peer.ID, at time.Time) bool { return now.Sub(at) > peerstore.TempAddrTTL })
	p.mu.Unlock()
	retries := map[peer.ID]*retry{}
	for _, id := range h.Network().Peers() {
		if h.HasDirect(id) || !h.ConnManager().IsProtected(id, "") {
			continue
		}
		r := p.retries[id]
		if r == nil {
			r = &retry{at: now.Add(p.timeout()), delay: h.Timing.Handshake}
		}
		if retries[id] = r; now.After(r.at) {
			r.at, r.delay = now.Add(r.delay), min(2*r.delay, 10*h.Timing.RetryMax)
			h.Go(func() { p.upgrade(id) })
		}
	}
	p.retries = retries
}

// upgrade dials a peer directly, which DCUtR does only for public addresses, and then punches. As in DCUtR, the peer
// that accepted the relayed connection leads.
func (p *puncher) upgrade(id peer.ID) {
	h := p.service.host
	ctx, cancel := context.WithTimeout(h.Context(), p.timeout())
	err := h.DialDirect(ctx, id)
	cancel()
	accepted := func(c network.Conn) bool { return c.Stat().Direction == network.DirInbound }
	if err != nil && h.Context().Err() == nil && slices.ContainsFunc(h.Network().ConnsToPeer(id), accepted) {
		err = p.dcutr.DirectConnect(id)
	}
	if err != nil {
		h.Log.Debug("the connection stays relayed", zap.Stringer("peer", id), zap.Error(err))
	}
}
