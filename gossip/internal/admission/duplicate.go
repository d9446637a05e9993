package admission

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// Two agents have the same identity key if, for example, a machine was cloned. libp2p never connects them to each
// other, so either a common neighbour or selfProbe detects them. The agent that started later keeps the links. The
// earlier one disconnects for a while; otherwise the two would keep replacing each other's streams.

// suspension is how long the earlier agent stays disconnected. If the later one is still running then, the earlier
// one is refused again.
const suspension = 30 * time.Second

// readDuplicateEvidence reports whether the next packet is a record of a later incarnation, signed with this peer's
// key. Without this check any peer could make this one disconnect.
func (c *Controller) readDuplicateEvidence(s *transport.Stream) bool {
	s.Restrict(0) // the handshake is over
	proof, err := transport.Expect[wire.Announce](s)
	if err != nil {
		return false
	}
	other, err := identity.Open(c.host.Format, proof.Member)
	return err == nil && other.ID == c.host.ID() && other.Incarnation > c.config.Signer.Latest().Incarnation
}

// Duplicate describes another agent with this peer's identity. The fields are documented in gossip.SameKey.
type Duplicate struct {
	Other, By string
	Earlier   bool
}

// withdraw reports a later agent with this peer's identity and suspends all connections in its favour.
func (c *Controller) withdraw(refusal *transport.Refusal) {
	c.Gater.probe.onDuplicate(Duplicate{Other: refusal.Text, By: refusal.By, Earlier: true})
	c.withdrawn.Store(true)
	c.Gater.bans.suspend(time.Now().Add(suspension))
	c.host.Go(func() { // asynchronous: the caller may be serving one of these connections
		for _, id := range c.host.Network().Peers() {
			c.host.Disconnect(id)
		}
	})
}

// Withdrawn reports whether this peer has ever given way to a later agent with its identity.
func (c *Controller) Withdrawn() bool { return c.withdrawn.Load() }

// selfProbe finds out which agent listens at a configured address with this peer's own ID. Usually it is this peer,
// because all peers share one contact list. libp2p refuses to dial its own ID, so the probe uses the transport
// directly. If the dial is authenticated but this peer sees no inbound connection, another agent has the key.
type selfProbe struct {
	id          peer.ID
	onDuplicate func(Duplicate)

	turn        sync.Mutex  // held during a probe
	dialling    atomic.Bool // a probe is in progress
	answered    atomic.Bool // the listener proved that it has the key
	reachedSelf atomic.Bool // the listener was this peer
}

// secured records a connection with this peer's own ID and reports whether to allow it. It refuses inbound ones.
func (p *selfProbe) secured(direction network.Direction, at ma.Multiaddr) bool {
	switch {
	case direction == network.DirOutbound:
		p.answered.Store(true)
		return true
	case p.dialling.Load():
		p.reachedSelf.Store(true)
	default:
		p.onDuplicate(Duplicate{Other: "an agent at " + transport.Location(at)})
	}
	return false
}

var errNoAnswer = errors.New("nobody answers")

// ProbeSelf dials addresses that have this peer's ID until each has answered, and reports duplicate agents.
func (c *Controller) ProbeSelf(addrs []ma.Multiaddr) {
	retry := c.host.NewBackoff(c.host.ID())
	for {
		addrs = slices.DeleteFunc(addrs, func(a ma.Multiaddr) bool {
			return ma.Contains(c.host.Addrs(), a) || c.probeAddr(a)
		})
		if len(addrs) == 0 || c.host.Context().Err() != nil {
			return
		}
		retry.Wait(c.host.Context(), nil, errNoAnswer)
	}
}

// probeAddr probes one address and reports whether the result is final.
func (c *Controller) probeAddr(addr ma.Multiaddr) bool {
	s, ok := c.host.Network().(*swarm.Swarm)
	if !ok {
		return true
	}
	dialer := s.TransportForDialing(addr)
	if dialer == nil {
		return true // not directly dialable, such as a DNS name
	}
	p := &c.Gater.probe
	p.turn.Lock()
	defer p.turn.Unlock()
	ctx, cancel := context.WithTimeout(c.host.Context(), c.host.Timing.Handshake)
	defer cancel()
	p.answered.Store(false)
	p.reachedSelf.Store(false)
	p.dialling.Store(true)
	defer p.dialling.Store(false)
	if conn, err := dialer.Dial(ctx, addr, c.host.ID()); err == nil {
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { conn.Close() })()
		_, _ = conn.AcceptStream() // returns when the listener's gater closes the connection
	}
	if ctx.Err() != nil {
		transport.Sleep(c.host.Context(), c.host.Timing.Handshake, nil) // a slow host may still receive its own dial
		return false
	}
	if !p.answered.Load() {
		return false
	}
	if !p.reachedSelf.Load() {
		p.onDuplicate(Duplicate{Other: "an agent at " + transport.Location(addr)})
	}
	return true
}
