package admission

import (
	"context"
	"errors"
	"slices"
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

// Two agents with one key, which happens when a machine is copied, look like one peer that is in two places. libp2p
// never connects them to each other, so a neighbour of both has to tell them, unless one looks for the other
// (mirror.go). The one that started later keeps the links; the earlier one keeps out of the mesh for a while, or the
// two would take each other's streams away for ever.

// suspension is how long an agent keeps out of the mesh whose identity a later one uses. If that one is still there
// then, it is told again.
const suspension = 30 * time.Second

// readDuplicateEvidence reads the proof that a later agent has this one's key: what that one says of itself. Without it anybody could
// make this peer retire.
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
	c.Gater.bans.suspend(time.Now().Add(suspension))
	c.host.Go(func() { // asynchronous: the caller may be serving one of these connections
		for _, id := range c.host.Network().Peers() {
			c.host.Disconnect(id)
		}
	})
}

// selfProbe finds out who answers at an address that has this peer's own id. Most often it is the peer itself, by a list
// that all peers share, and it may be another agent with a copy of its key. libp2p never dials its own id, so the
// transport is asked directly: whoever answers proves that it has the key, and if this peer has not answered itself
// there are two.
type selfProbe struct {
	id          peer.ID
	onDuplicate func(Duplicate)

	dialling    atomic.Bool // this peer dials its own id
	answered    atomic.Bool // somebody with the key has answered
	reachedSelf atomic.Bool // it was this peer
}

// secured sees connections with this peer's own id. None is let in.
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

// ProbeSelf tries addresses with this peer's own id until somebody has answered at each.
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

// probeAddr tells whether somebody with this peer's key is there, and reports who is not this peer.
func (c *Controller) probeAddr(addr ma.Multiaddr) bool {
	s, ok := c.host.Network().(*swarm.Swarm)
	if !ok {
		return true
	}
	dialer := s.TransportForDialing(addr)
	if dialer == nil {
		return true // a name, or something else that cannot be dialled as it is
	}
	ctx, cancel := context.WithTimeout(c.host.Context(), c.host.Timing.Handshake)
	defer cancel()
	p := &c.Gater.probe
	p.answered.Store(false)
	p.reachedSelf.Store(false)
	p.dialling.Store(true)
	defer p.dialling.Store(false)
	if conn, err := dialer.Dial(ctx, addr, c.host.ID()); err == nil {
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { conn.Close() })()
		_, _ = conn.AcceptStream() // ends when the other end has looked and closed it
	}
	if ctx.Err() != nil {
		transport.Sleep(c.host.Context(), c.host.Timing.Handshake, nil) // a machine that slow may still meet itself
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
