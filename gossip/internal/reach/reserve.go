package reach

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/proto"
	ma "github.com/multiformats/go-multiaddr"
	"go.uber.org/zap"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// wantedRelays is the number of reservations that a peer keeps, so that the loss of one relay leaves an announced one.
const wantedRelays = 2

// reservations keeps this peer reachable through members that it has dialled. Every peer does so, because it cannot
// know whether all others can dial it. libp2p's AutoRelay would wait for a verdict of AutoNAT v1 and for timers, and
// ignores relays in private networks.
type reservations struct {
	service *Service
	wake    chan struct{}
	greeted map[peer.ID]time.Time // when a public member was last dialled; only run uses it
	lacking time.Time             // since when there is no public relay

	mu      sync.Mutex
	entries map[network.Conn]*reservation
}

type reservation struct {
	held    bool
	refused time.Time // zero unless the request failed
}

func newReservations(s *Service) *reservations {
	return &reservations{
		service: s, wake: make(chan struct{}, 1), entries: map[network.Conn]*reservation{}, lacking: time.Now(),
	}
}

func (r *reservations) run() {
	h := r.service.host
	for h.Context().Err() == nil {
		public := r.choose(time.Now())
		r.publish()
		r.seek(time.Now(), public)
		ran := time.Now()
		transport.Sleep(h.Context(), h.UntilTick(h.Timing.Heartbeat), r.wake)
		transport.Sleep(h.Context(), h.Timing.Heartbeat/20-time.Since(ran), nil) // merges the wakes of many handshakes
	}
}

// choose keeps or requests the best reservations, and returns how many of them are at public addresses.
func (r *reservations) choose(now time.Time) (public int) {
	h, candidates := r.service.host, r.candidates()
	r.mu.Lock()
	defer r.mu.Unlock()
	before := r.entries
	r.entries = map[network.Conn]*reservation{}
	rank := func(c network.Conn) (rank uint64) { // the hash spreads the clients over the relays
		if !transport.IsPublic(c.RemoteMultiaddr()) {
			rank += 2
		}
		if before[c] == nil {
			rank++
		}
		return rank<<32 | uint64(wire.ShortID(consensus.Peer(h.ID()+c.RemotePeer())))
	}
	slices.SortFunc(candidates, func(a, b network.Conn) int { return cmp.Compare(rank(a), rank(b)) })
	chosen := map[peer.ID]bool{}
	for _, c := range candidates {
		entry, isPublic := before[c], transport.IsPublic(c.RemoteMultiaddr())
		switch {
		case entry != nil && !entry.refused.IsZero() && now.Sub(entry.refused) < 10*h.Timing.RetryMin:
			r.entries[c] = entry
			continue
		case chosen[c.RemotePeer()] || len(chosen) == wantedRelays || public > 0 && !isPublic:
			continue
		case entry == nil || !entry.refused.IsZero():
			entry = &reservation{}
			h.Go(func() { r.request(c.RemotePeer(), entry) })
		}
		r.entries[c], chosen[c.RemotePeer()] = entry, true
		if isPublic {
			public++
		}
	}
	for c := range before {
		h.ConnManager().Unprotect(c.RemotePeer(), transport.WatchRelay)
	}
	for id := range chosen {
		h.ConnManager().Protect(id, transport.WatchRelay)
	}
	return public
}

// candidates returns the connections that show that a member can be dialled and relays. A member on this machine
// is of use only to a peer that does not listen.
func (r *reservations) candidates() []network.Conn {
	s, h := r.service, r.service.host
	listens := len(h.Listeners()) > 0
	return slices.DeleteFunc(h.Network().Conns(), func(c network.Conn) bool {
		id, at := c.RemotePeer(), c.RemoteMultiaddr()
		if c.Stat().Direction != network.DirOutbound || c.IsClosed() || transport.IsRelayed(at) || s.Punched(c) ||
			!s.admission.Admitted(id) || listens && transport.OnThisMachine(at) {
			return true
		}
		supported, _ := h.Peerstore().FirstSupportedProtocol(id, proto.ProtoIDv2Hop) // fails only for a disk store
		return supported == ""
	})
}

func (r *reservations) request(relay peer.ID, entry *reservation) {
	h := r.service.host
	ctx, cancel := context.WithTimeout(h.Context(), h.Timing.Handshake)
	defer cancel()
	_, err := client.Reserve(network.WithNoDial(ctx, "the relay is connected"), h, peer.AddrInfo{ID: relay})
	r.mu.Lock()
	defer r.mu.Unlock()
	if entry.held = err == nil; !entry.held {
		entry.refused = time.Now()
		h.Log.Debug("cannot reserve a circuit", zap.Stringer("relay", relay), zap.Error(err))
	}
	transport.Signal(r.wake)
}

// held returns the connections to the relays that have accepted, sorted by peer.
func (r *reservations) held() []network.Conn {
	r.mu.Lock()
	defer r.mu.Unlock()
	conns := slices.DeleteFunc(slices.Collect(maps.Keys(r.entries)), func(c network.Conn) bool {
		return !r.entries[c].held || c.IsClosed()
	})
	slices.SortFunc(conns, func(a, b network.Conn) int { return cmp.Compare(a.RemotePeer(), b.RemotePeer()) })
	return conns
}

// publish announces each relay at the address where this peer reached it, which the relay may not know itself.
func (r *reservations) publish() {
	var addrs []ma.Multiaddr
	for _, c := range r.held() {
		addrs = append(addrs, c.RemoteMultiaddr().Encapsulate(ma.StringCast("/p2p/"+c.RemotePeer().String()+"/p2p-circuit")))
	}
	if h := r.service.host; !slices.EqualFunc(addrs, h.RelayAddrs(), ma.Multiaddr.Equal) {
		h.SetRelayAddrs(addrs)
		r.service.config.OnChange()
	}
}

// seek dials a member with a public address while there are too few public relays.
func (r *reservations) seek(now time.Time, public int) {
	s, h := r.service, r.service.host
	delay := h.RetryDelay(r.lacking)
	if public > 0 {
		r.lacking, delay = now, h.Timing.RetryMax
	}
	if public >= wantedRelays {
		return
	}
	greeted, dialled := map[peer.ID]time.Time{}, false
	for _, member := range s.config.Members() {
		greeted[member.ID] = r.greeted[member.ID]
		if dialled || !member.Verified || member.ID == h.ID() || h.Connected(member.ID) ||
			now.Sub(greeted[member.ID]) < delay {
			continue
		}
		if info := member.AddrInfo(); slices.ContainsFunc(info.Addrs, transport.IsPublic) {
			greeted[member.ID], dialled = now, true
			h.Go(func() { s.config.Greet(info) }) //nolint:errcheck // the host records the failure
		}
	}
	r.greeted = greeted
}

// Relays returns the members that relay for this peer.
func (s *Service) Relays() []peer.ID {
	var ids []peer.ID
	for _, c := range s.reservations.held() {
		ids = append(ids, c.RemotePeer())
	}
	return ids
}
