package admission

import (
	"context"
	"io"
	"maps"
	"net/netip"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/starling-ml/starling/gossip/internal/transport"
)

// PendingConns tracks connections whose peer has not passed a handshake. They use resources without being
// authenticated, so their number, age and streams are bounded. When the set is full, the oldest connection of the
// busiest subnet is evicted. An honest peer is pending only for milliseconds.
type PendingConns struct {
	capacity int           // maximum number of connections
	timeout  time.Duration // maximum age of a connection

	mu    sync.Mutex
	conns map[string]*pendingConn // by connKey
	peers map[peer.ID]*peerState
}

type pendingConn struct {
	id     peer.ID // empty until TLS completes
	subnet netip.Prefix
	since  time.Time
	conn   io.Closer
}

// peerState is the admission state of a connected or awaited peer.
type peerState struct {
	admitted bool
	decided  chan struct{} // closed when the peer is admitted or disconnects
}

// MaxPendingStreams limits the streams of a pending connection. A slow honest peer can have twelve: identify,
// identify push, membership, link, state transfer and control topic, in both directions.
const MaxPendingStreams = 16

func newPendingConns(capacity int, timeout time.Duration) *PendingConns {
	return &PendingConns{
		capacity: capacity, timeout: timeout, conns: map[string]*pendingConn{}, peers: map[peer.ID]*peerState{},
	}
}

// Add records a connection, or updates it once TLS has identified the peer. It returns an evicted connection, which
// the caller must close, or nil.
func (p *PendingConns) Add(at ma.Multiaddr, id peer.ID, conn io.Closer, now time.Time) (out io.Closer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	key := connKey(at, id)
	if state := p.peers[id]; id != "" && state != nil && state.admitted {
		delete(p.conns, key)
		return nil
	}
	if c := p.conns[key]; c != nil {
		c.id, c.conn = id, conn
		return nil
	}
	if len(p.conns) >= p.capacity {
		out = p.evict()
	}
	p.conns[key] = &pendingConn{id: id, subnet: subnetOf(at), since: now, conn: conn}
	return out
}

// connKey identifies a connection. All connections through one relay have the same remote address.
func connKey(at ma.Multiaddr, id peer.ID) string {
	if transport.IsRelayed(at) {
		return at.String() + "/p2p/" + id.String()
	}
	return at.String()
}

// evict removes the oldest connection of the subnet that has the most.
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

// remove forgets a closed connection, and its peer unless that is still connected.
func (p *PendingConns) remove(at ma.Multiaddr, id peer.ID, connected func(peer.ID) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.conns, connKey(at, id))
	if state := p.peers[id]; state != nil && !connected(id) {
		if !state.admitted {
			close(state.decided)
		}
		delete(p.peers, id)
	}
}

// Admit marks a peer as admitted and reports whether that is new.
func (p *PendingConns) Admit(id peer.ID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	state := p.state(id)
	if state.admitted {
		return false
	}
	state.admitted = true
	close(state.decided)
	maps.DeleteFunc(p.conns, func(_ string, c *pendingConn) bool { return c.id == id })
	return true
}

// Admitted reports whether a peer is connected and admitted.
func (p *PendingConns) Admitted(id peer.ID) bool {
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

// await blocks until a peer is admitted. It returns false if the peer disconnects or ctx ends first.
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

// Expire removes and returns the connections that are too old or have too many streams.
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

// subnetOf returns the prefix that one ISP customer typically controls: /32 for IPv4, /56 for IPv6.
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
	prefix, _ := addr.Prefix(bits) // zero for an invalid address
	return prefix
}

// Len returns the number of pending connections.
func (p *PendingConns) Len() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.conns)
}
