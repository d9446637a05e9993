package reach

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/pb"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/relay"
	ma "github.com/multiformats/go-multiaddr"
	"golang.org/x/time/rate"

	"github.com/starling-ml/starling/gossip/internal/admission"
	"github.com/starling-ml/starling/gossip/internal/transport"
)

// forwarder is the policy of this peer's relay: who may use it, and how fast.
type forwarder struct {
	host      *transport.Host
	admission *admission.Controller
	limiter   *rate.Limiter // nil: no limit
	buffer    int           // bytes that a circuit forwards at a time

	bytes, circuits atomic.Int64
}

const (
	// relayBuffer is one TLS record. A larger buffer would delay heartbeats on a slow path.
	relayBuffer = 17 << 10
	// limitedBuffer lets a hundred circuits each take a turn within 5 s at the lowest limit.
	limitedBuffer = 4 << 10
	// reservationTTL is longer than any difference of clocks, because the client compares the expiry with its own.
	// A reservation ends with the connection.
	reservationTTL = 100 * 365 * 24 * time.Hour
)

func newForwarder(h *transport.Host, a *admission.Controller, limit float64) *forwarder {
	f := &forwarder{host: h, admission: a, buffer: relayBuffer}
	if limit > 0 {
		burst := int(min(limit/50, math.MaxInt32)) // 20 ms, which covers a late timer
		f.buffer = min(max(burst, limitedBuffer), relayBuffer)
		f.limiter = rate.NewLimiter(rate.Limit(limit), max(burst, f.buffer))
	}
	return f
}

func (f *forwarder) start(members int) (*relay.Relay, error) {
	f.host.OnConnectionChange(func(id peer.ID) {
		if !f.host.Connected(id) {
			f.host.ConnManager().Unprotect(id, transport.WatchClient)
		}
	})
	// libp2p's defaults are for strangers: two minutes and 128 kB per circuit, and 8 clients per address.
	return relay.New(f.admission.MemberHost(), relay.WithACL(f), relay.WithMetricsTracer(f),
		relay.WithResources(relay.Resources{
			ReservationTTL: reservationTTL, BufferSize: f.buffer, MaxCircuits: transport.MaxPeerStreams * 3 / 4,
			MaxReservations: 2 * members, MaxReservationsPerIP: 2 * members, MaxReservationsPerASN: 2 * members,
		}))
}

// AllowReserve implements relay.ACLFilter. The member host has already admitted the peer.
func (f *forwarder) AllowReserve(id peer.ID, _ ma.Multiaddr) bool {
	f.host.ConnManager().Protect(id, transport.WatchClient)
	return true
}

// AllowConnect implements relay.ACLFilter.
func (f *forwarder) AllowConnect(_ peer.ID, _ ma.Multiaddr, to peer.ID) bool {
	return f.admission.Admitted(to)
}

// BytesTransferred implements relay.MetricsTracer. The relay calls it between two reads, so blocking applies the limit.
func (f *forwarder) BytesTransferred(n int) {
	f.bytes.Add(int64(n))
	if f.limiter != nil {
		f.limiter.WaitN(f.host.Context(), n) //nolint:errcheck // fails only during shutdown
	}
}

// ConnectionOpened implements relay.MetricsTracer.
func (f *forwarder) ConnectionOpened() { f.circuits.Add(1) }

// ConnectionClosed implements relay.MetricsTracer.
func (f *forwarder) ConnectionClosed(time.Duration) { f.circuits.Add(-1) }

// RelayStatus implements relay.MetricsTracer.
func (*forwarder) RelayStatus(bool) {}

// ConnectionRequestHandled implements relay.MetricsTracer.
func (*forwarder) ConnectionRequestHandled(pb.Status) {}

// ReservationAllowed implements relay.MetricsTracer.
func (*forwarder) ReservationAllowed(bool) {}

// ReservationClosed implements relay.MetricsTracer.
func (*forwarder) ReservationClosed(int) {}

// ReservationRequestHandled implements relay.MetricsTracer.
func (*forwarder) ReservationRequestHandled(pb.Status) {}

// Forwarded returns how many circuits this peer relays now, and how many bytes it has relayed.
func (s *Service) Forwarded() (circuits, bytes int64) {
	return s.forwarder.circuits.Load(), s.forwarder.bytes.Load()
}
