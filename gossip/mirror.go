package gossip

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// mirror finds out who answers at an address that has this peer's own id. Most often it is the peer itself, by a list
// that all peers share, and it may be another agent with a copy of its key. libp2p never dials its own id, so the
// transport is asked directly: whoever answers proves that it has the key, and if this peer has not answered itself
// there are two.
type mirror struct {
	id   peer.ID
	twin func(place string) // there is another one

	mu      sync.Mutex  // of one look at a time
	looking atomic.Bool // this peer dials its own id
	proved  atomic.Bool // somebody with the key has answered
	met     atomic.Bool // it was this peer
}

// secured sees connections with this peer's own id. None is let in.
func (r *mirror) secured(direction network.Direction, at ma.Multiaddr) bool {
	switch {
	case direction == network.DirOutbound:
		r.proved.Store(true)
		return true
	case r.looking.Load():
		r.met.Store(true)
	default:
		r.twin(whereabouts(at))
	}
	return false
}

// whereabouts is an address for people.
func whereabouts(at ma.Multiaddr) string {
	if ip, err := manet.ToIP(at); err == nil {
		return ip.String()
	}
	return at.String()
}

var errNobody = errors.New("nobody answers")

// lookAt tries addresses with this peer's own id until somebody has answered at each.
func (m *Mesh) lookAt(addrs []ma.Multiaddr) {
	retry := m.newBackoff(m.host.ID())
	for {
		addrs = slices.DeleteFunc(addrs, func(a ma.Multiaddr) bool {
			return ma.Contains(m.host.Addrs(), a) || m.answeredAt(a)
		})
		if len(addrs) == 0 || m.ctx.Err() != nil {
			return
		}
		retry.Wait(m.ctx, nil, errNobody)
	}
}

// answeredAt tells whether somebody with this peer's key is there, and reports who is not this peer.
func (m *Mesh) answeredAt(addr ma.Multiaddr) bool {
	s, ok := m.host.Network().(*swarm.Swarm)
	if !ok {
		return true
	}
	transport := s.TransportForDialing(addr)
	if transport == nil {
		return true // a name, or something else that cannot be dialled as it is
	}
	ctx, cancel := context.WithTimeout(m.ctx, m.timing.Handshake)
	defer cancel()
	r := m.mirror
	r.mu.Lock()
	defer r.mu.Unlock()
	r.proved.Store(false)
	r.met.Store(false)
	r.looking.Store(true)
	defer r.looking.Store(false)
	if conn, err := transport.Dial(ctx, addr, m.host.ID()); err == nil {
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { conn.Close() })()
		_, _ = conn.AcceptStream() // ends when the other end has looked and closed it
	}
	if ctx.Err() != nil {
		pause(m.ctx, m.timing.Handshake, nil) // a machine that slow may still meet itself
		return false
	}
	if !r.proved.Load() {
		return false
	}
	if !r.met.Load() {
		r.twin(whereabouts(addr))
	}
	return true
}
