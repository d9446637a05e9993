package admission

import (
	"context"
	"io"
	"net/netip"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// lobby is where connections wait until a hello has shown that their peer trains the same. What waits there
// costs something and has proved nothing: its number, its time and its streams are bounded, and when it is
// full whoever has waited longest goes, of the source that fills it most. Honest peers leave within
// milliseconds.
type PendingConns struct {
	capacity int           // connections at a time
	timeout  time.Duration // how long one may wait

	mu    sync.Mutex
	conns map[string]*pendingConn // by remote address
	peers map[peer.ID]*peerState
}

// pendingConn is a connection whose peer has not said hello.
type pendingConn struct {
	id     peer.ID // not known before TLS is through
	subnet netip.Prefix
	since  time.Time
	conn   io.Closer
}

// peerState is a peer that is connected, or is waited for.
type peerState struct {
	admitted bool
	decided  chan struct{} // closed when it is admitted or gone
}

// visitorStreams is how many streams a connection may have before a hello is through. On a slow machine an honest
// peer has twelve: identification and its updates, a contact, a link, a state and the control topic, both ways.
const MaxPendingStreams = 16

func newPendingConns(capacity int, timeout time.Duration) *PendingConns {
	return &PendingConns{capacity: capacity, timeout: timeout, conns: map[string]*pendingConn{}, peers: map[peer.ID]*peerState{}}
}

// Add takes a connection in, at first as an address alone, and returns the one that must go for it.
func (p *PendingConns) Add(at ma.Multiaddr, id peer.ID, conn io.Closer, now time.Time) (out io.Closer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if state := p.peers[id]; id != "" && state != nil && state.admitted {
		delete(p.conns, at.String())
		return nil
	}
	if c := p.conns[at.String()]; c != nil {
		c.id, c.conn = id, conn
		return nil
	}
	if len(p.conns) >= p.capacity {
		out = p.evict()
	}
	p.conns[at.String()] = &pendingConn{id: id, subnet: subnetOf(at), since: now, conn: conn}
	return out
}

// evict removes whoever has waited longest of the source with most visitors.
func (p *PendingConns) evict() io.Closer {
	perSubnet := map[netip.Prefix]int{}
	for _, c := range p.conns {
		perSubnet[c.subnet]++
	}
	worst := ""
	for at, c := range p.conns {
		old := p.conns[worst]
		if old == nil || perSubnet[c.subnet] > perSubnet[old.subnet] ||
			perSubnet[c.subnet] == perSubnet[old.subnet] && c.since.Before(old.since) {
			worst = at
		}
	}
	out := p.conns[worst].conn
	delete(p.conns, worst)
	return out
}

// remove forgets a connection that was closed; connected tells whether the peer has another.
func (p *PendingConns) remove(at ma.Multiaddr, id peer.ID, connected func(peer.ID) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.conns, at.String())
	if state := p.peers[id]; state != nil && !connected(id) {
		if !state.admitted {
			close(state.decided)
		}
		delete(p.peers, id)
	}
}

// Admit lets a peer in whose hello was right, and tells whether it was not in before.
func (p *PendingConns) Admit(id peer.ID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	state := p.state(id)
	if state.admitted {
		return false
	}
	state.admitted = true
	close(state.decided)
	for at, c := range p.conns {
		if c.id == id {
			delete(p.conns, at)
		}
	}
	return true
}

// admitted tells whether a peer is connected and was admitted.
func (p *PendingConns) admitted(id peer.ID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	state := p.peers[id]
	return state != nil && state.admitted
}

func (p *PendingConns) state(id peer.ID) *peerState {
	state := p.peers[id]
	if state == nil {
		state = &peerState{decided: make(chan struct{})}
		p.peers[id] = state
	}
	return state
}

// await blocks until a peer is admitted; false means that it went, or that the context ended.
func (p *PendingConns) await(ctx context.Context, id peer.ID) bool {
	p.mu.Lock()
	state := p.state(id)
	p.mu.Unlock()
	select {
	case <-state.decided:
	case <-ctx.Done():
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return state.admitted
}

// Expire removes and returns those that waited too long or opened too many streams.
func (p *PendingConns) Expire(now time.Time) []io.Closer {
	p.mu.Lock()
	defer p.mu.Unlock()
	var out []io.Closer
	for at, c := range p.conns {
		conn, connected := c.conn.(network.Conn)
		if now.Sub(c.since) > p.timeout || connected && len(conn.GetStreams()) > MaxPendingStreams {
			out = append(out, c.conn)
			delete(p.conns, at)
		}
	}
	return out
}

// subnetOf is the network that an address belongs to: what one customer of a provider has.
func subnetOf(at ma.Multiaddr) netip.Prefix {
	ip, err := manet.ToIP(at)
	if err != nil {
		return netip.Prefix{}
	}
	addr, _ := netip.AddrFromSlice(ip)
	addr = addr.Unmap()
	bits := 56
	if addr.Is4() {
		bits = 32
	}
	prefix, _ := addr.Prefix(bits) // zero for an address that is none
	return prefix
}

// Len returns the number of pending connections.
func (p *PendingConns) Len() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.conns)
}
