package admission

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// Config configures a Controller.
type Config struct {
	Hello   wire.Hello       // must be encodable; Version, Epoch and Member are filled in
	Key     *RunKey          // nil in a public run
	Allow   []consensus.Peer // empty allows every peer
	Signer  *identity.Signer
	Leaving <-chan struct{} // once closed, new streams are refused
	Lobby   bool            // the host serves only early streams; see ServeEarly

	// OnAdmit is called after each handshake that shows that a peer belongs to the run.
	OnAdmit func(peer.ID)
	// OnReject is called with the number of packets or handshakes refused for one reason.
	OnReject func(id peer.ID, reason wire.Reason, detail string, count int)
	// OnBan is called before a banned peer is disconnected. It may block while it sends the reason to the peer.
	OnBan func(peer.ID, wire.Refuse)
}

// Controller runs the handshake on the streams of a host and penalises peers that break the protocol.
// It is safe for concurrent use.
type Controller struct {
	Gater  *Gater
	Limits Limits
	Epoch  atomic.Uint64 // fingerprint of the member list, sent in each hello

	host       *transport.Host
	config     Config
	maxHello   int // largest packet body accepted during a handshake
	pubsub     *pubsubHost
	violations *rateViolations
	withdrawn  atomic.Bool

	mu       sync.Mutex
	rejected map[wire.Reason]int64
}

// New starts admission control on a host that was created with the gater g.
func New(h *transport.Host, g *Gater, config Config) (*Controller, error) {
	maxHello, err := helloLimit(h.Format, config.Hello)
	if err != nil {
		return nil, err
	}
	c := &Controller{
		Gater: g, Limits: NewLimits(h.Timing), host: h, config: config,
		maxHello:   maxHello,
		violations: newRateViolations(),
		rejected:   map[wire.Reason]int64{},
	}
	for _, reason := range wire.Reasons() {
		c.rejected[reason] = 0
	}
	if c.pubsub, err = newPubsubHost(h, g.Pending); err != nil {
		return nil, err
	}
	g.watch(h)
	c.listen(NameProtocol, c.serveName)
	return c, nil
}

func helloLimit(f wire.Format, local wire.Hello) (int, error) {
	hello, err := f.Append(nil, local)
	if err != nil {
		return 0, fmt.Errorf("encode hello: %w", err)
	}
	return max(minHelloLimit, 2*len(hello)), nil
}

// PendingBytes returns how much a connection may send before its handshake: one hello on each of four streams.
func PendingBytes(local wire.Hello) int {
	limit, _ := helloLimit(wire.Format{}, local) // New reports the error
	return 4 * limit
}

// A Filter may refuse a stream of a peer that belongs to the run. With wire.CodeSameKey it also returns evidence:
// the signed record of the later agent with that identity.
type Filter func(identity.Record) (refuse *wire.Refuse, evidence []byte)

// A Handler serves a stream after its handshake. The record is the remote peer's.
type Handler func(*transport.Stream, identity.Record)

// Serve registers a protocol. handle receives only streams that pass the rate limit, the handshake and filter,
// which may be nil. It runs in the host's Group.
func (c *Controller) Serve(id protocol.ID, filter Filter, handle Handler) {
	c.listen(id, func(s *transport.Stream) { c.serveStream(s, filter, handle) })
}

// listen runs serve in the host's Group for each stream of a protocol that passes the rate limit.
func (c *Controller) listen(id protocol.ID, serve func(*transport.Stream)) {
	c.host.SetStreamHandler(id, func(stream network.Stream) {
		s := c.host.Wrap(stream)
		s.Restrict(c.maxHello)
		if !c.Allow(s.Peer(), c.Limits.Handshakes) || !c.host.Go(func() { serve(s) }) {
			s.Reset()
		}
	})
}

func (c *Controller) serveStream(s *transport.Stream, filter Filter, handle Handler) {
	stop := s.ResetAfter(c.host.Timing.Handshake)
	remote, err := c.respond(s, filter)
	stop()
	if err != nil {
		c.ReportError(s.Peer(), err)
		s.Close()
		return
	}
	s.Restrict(0)
	handle(s, remote)
}

// OpenStream opens a stream to a connected peer, completes the handshake and returns the peer's record. ctx applies
// only until it returns. The handshake reveals the run, so call CheckName first unless the peer is a member.
func (c *Controller) OpenStream(
	ctx context.Context, id peer.ID, to protocol.ID,
) (*transport.Stream, identity.Record, error) {
	stream, err := c.host.NewStream(network.WithNoDial(ctx, "the caller has dialled"), id, to)
	if err != nil {
		return nil, identity.Record{}, err
	}
	s := c.host.Wrap(stream)
	s.Restrict(c.maxHello)
	defer s.ResetAfter(c.host.Timing.Handshake)()
	defer context.AfterFunc(ctx, s.Reset)()
	remote, err := c.initiate(s)
	if err != nil {
		abort(s, err)
	}
	s.Restrict(0)
	return s, remote, err
}

// Permits reports whether the allow list permits a peer.
func (c *Controller) Permits(id peer.ID) bool {
	return len(c.config.Allow) == 0 || slices.Contains(c.config.Allow, consensus.Peer(id.String()))
}

// admit ends the pending state of a peer's connections and gives it access to the control topic.
func (c *Controller) admit(id peer.ID) {
	if c.Gater.Pending.Admit(id) {
		c.pubsub.notify(id)
	}
	c.config.OnAdmit(id)
}

// Admitted reports whether a peer is connected and has passed a handshake.
func (c *Controller) Admitted(id peer.ID) bool { return c.Gater.Pending.Admitted(id) }

// Private reports whether a key or an allow list restricts the run.
func (c *Controller) Private() bool { return c.config.Key != nil || len(c.config.Allow) > 0 }
