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

	"github.com/starling-ml/starling/gossip/internal/transport"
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
		r.twin(transport.Location(at))
	}
	return false
}

var errNobody = errors.New("nobody answers")

// lookAt tries addresses with this peer's own id until somebody has answered at each.
func (m *Mesh) lookAt(addrs []ma.Multiaddr) {
	retry := m.host.NewBackoff(m.host.ID())
	for {
		addrs = slices.DeleteFunc(addrs, func(a ma.Multiaddr) bool {
			return ma.Contains(m.host.Addrs(), a) || m.answeredAt(a)
		})
		if len(addrs) == 0 || m.host.Context().Err() != nil {
			return
		}
		retry.Wait(m.host.Context(), nil, errNobody)
	}
}

// answeredAt tells whether somebody with this peer's key is there, and reports who is not this peer.
func (m *Mesh) answeredAt(addr ma.Multiaddr) bool {
	s, ok := m.host.Network().(*swarm.Swarm)
	if !ok {
		return true
	}
	dialer := s.TransportForDialing(addr)
	if dialer == nil {
		return true // a name, or something else that cannot be dialled as it is
	}
	ctx, cancel := context.WithTimeout(m.host.Context(), m.host.Timing.Handshake)
	defer cancel()
	r := m.mirror
	r.mu.Lock()
	defer r.mu.Unlock()
	r.proved.Store(false)
	r.met.Store(false)
	r.looking.Store(true)
	defer r.looking.Store(false)
	if conn, err := dialer.Dial(ctx, addr, m.host.ID()); err == nil {
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { conn.Close() })()
		_, _ = conn.AcceptStream() // ends when the other end has looked and closed it
	}
	if ctx.Err() != nil {
		transport.Sleep(m.host.Context(), m.host.Timing.Handshake, nil) // a machine that slow may still meet itself
		return false
	}
	if !r.proved.Load() {
		return false
	}
	if !r.met.Load() {
		r.twin(transport.Location(addr))
	}
	return true
}
