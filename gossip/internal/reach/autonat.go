package reach

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/protocol/autonatv2"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/starling-ml/starling/gossip/internal/transport"
)

// tester asks members whether they can dial this peer's public address. That tells a public interface from one behind
// a firewall, and finds the address of a cloud machine or a forwarded port, which is on no interface. It tests TCP,
// because a router may let UDP through only from peers to which this one has sent.
type tester struct {
	service *Service
	autonat *autonatv2.AutoNAT

	mu       sync.Mutex
	observed map[peer.ID]ma.Multiaddr // this peer's address as seen by each connected peer
	verdict  Verdict
	tested   time.Time
}

// Verdict is the result of testing this peer's public address.
type Verdict struct {
	Addr   ma.Multiaddr // nil if the peer knows of none
	Result network.Reachability
}

// verdictTTL is how long a verdict on an unchanged address stands.
const verdictTTL = 10 * time.Minute

func newTester(s *Service) *tester { return &tester{service: s, observed: map[peer.ID]ma.Multiaddr{}} }

func (t *tester) start() error {
	s, h := t.service, t.service.host
	dialer, err := transport.NewDialer(h.Timing)
	if err != nil {
		return err
	}
	if t.autonat, err = autonatv2.New(dialer); err == nil {
		err = t.autonat.Start(testerHost{s.admission.MemberHost(), h})
	}
	if err != nil {
		return errors.Join(err, dialer.Close())
	}
	s.closers = append(s.closers, t)
	identified, err := h.EventBus().Subscribe(new(event.EvtPeerIdentificationCompleted))
	if err != nil {
		return err
	}
	h.Go(func() { t.observe(identified) })
	h.Every(h.Timing.Heartbeat, t.tick)
	return nil
}

// Close stops AutoNAT and its dialer.
func (t *tester) Close() error {
	t.autonat.Close()
	return nil
}

func (t *tester) observe(identified event.Subscription) {
	defer identified.Close()
	for {
		select {
		case <-t.service.host.Context().Done():
			return
		case e := <-identified.Out():
			if e, ok := e.(event.EvtPeerIdentificationCompleted); ok && len(e.ObservedAddr) > 0 &&
				transport.IsPublic(e.ObservedAddr) {
				t.mu.Lock()
				t.observed[e.Peer] = e.ObservedAddr
				t.mu.Unlock()
			}
		}
	}
}

// candidate returns the TCP address that is most likely to be public, or nil.
func (t *tester) candidate() ma.Multiaddr {
	h := t.service.host
	t.mu.Lock()
	defer t.mu.Unlock()
	votes := map[string]int{}
	var addrs []ma.Multiaddr
	for id, seen := range t.observed {
		if !h.Connected(id) {
			delete(t.observed, id)
		} else if t.service.admission.Admitted(id) && seen[0].Code() == ma.P_IP4 {
			addrs = append(addrs, t.listenersAt(seen)...)
			votes[seen[0].Value()]++
		}
	}
	slices.SortFunc(addrs, func(a, b ma.Multiaddr) int {
		if more := votes[b[0].Value()] - votes[a[0].Value()]; more != 0 {
			return more
		}
		return a.Compare(b)
	})
	own, _ := h.InterfaceAddrs()
	ip4 := func(a ma.Multiaddr) bool { return a[0].Code() == ma.P_IP4 }
	addrs = slices.Concat(h.Configured(), ma.FilterAddrs(own, ip4), addrs, own)
	for _, addr := range addrs {
		if transport.IsPublic(addr) && !transport.IsQUIC(addr) {
			return addr
		}
	}
	return nil
}

// listenersAt returns this peer's ports at the IP address of addr.
func (t *tester) listenersAt(addr ma.Multiaddr) []ma.Multiaddr {
	var addrs []ma.Multiaddr
	for _, listener := range t.service.host.Listeners() {
		if listener[0].Code() == addr[0].Code() {
			addrs = append(addrs, addr[:1].Encapsulate(listener[1:]))
		}
	}
	return addrs
}

// tick tests the candidate if it is new or its verdict is old. libp2p asks each member at most every two minutes.
func (t *tester) tick(now time.Time) {
	addr, last := t.candidate(), t.service.Verdict()
	if addr == nil && len(t.service.host.Network().Peers()) == 0 { // no peer could observe an address
		return
	}
	if !addr.Equal(last.Addr) {
		t.record(Verdict{Addr: addr}, time.Time{})
	}
	if addr == nil || now.Sub(t.tested) < verdictTTL {
		return
	}
	request := []autonatv2.Request{{Addr: addr, SendDialData: true}}
	result, err := t.autonat.GetReachability(t.service.host.Context(), request)
	if err == nil && result.Reachability != network.ReachabilityUnknown {
		t.record(Verdict{addr, result.Reachability}, now)
	}
}

// record stores a verdict, and announces the address if it is reachable.
func (t *tester) record(v Verdict, at time.Time) {
	var confirmed []ma.Multiaddr
	if v.Result == network.ReachabilityPublic {
		confirmed = t.listenersAt(v.Addr)
	}
	t.mu.Lock()
	t.verdict, t.tested = v, at
	t.mu.Unlock()
	t.service.host.SetConfirmed(confirmed)
	t.service.config.OnChange()
}

// Verdict returns what members have found out about this peer's public address.
func (s *Service) Verdict() Verdict {
	s.tester.mu.Lock()
	defer s.tester.mu.Unlock()
	return s.tester.verdict
}

// testerHost is the host as AutoNAT sees it.
type testerHost struct {
	host.Host // admitted peers only
	all       *transport.Host
}

// SetStreamHandler accepts the dial back from any peer, because it comes from a throwaway identity. It carries a nonce.
func (h testerHost) SetStreamHandler(id protocol.ID, serve network.StreamHandler) {
	if id == autonatv2.DialBackProtocol {
		h.all.SetStreamHandler(id, serve)
		return
	}
	h.Host.SetStreamHandler(id, serve)
}

// NewStream refuses to ask a member in the same private network, whose dial says nothing about the internet.
func (h testerHost) NewStream(ctx context.Context, id peer.ID, protocols ...protocol.ID) (network.Stream, error) {
	if !slices.ContainsFunc(h.Network().ConnsToPeer(id), func(c network.Conn) bool {
		return transport.IsPublic(c.RemoteMultiaddr())
	}) {
		return nil, errors.New("the member is not connected over the internet")
	}
	return h.Host.NewStream(ctx, id, protocols...)
}
