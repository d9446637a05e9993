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
	room     int           // connections at a time
	patience time.Duration // how long one may wait

	mu      sync.Mutex
	waiting map[string]*visitor // by remote address
	guests  map[peer.ID]*guest
}

// visitor is a connection whose peer has not said hello.
type visitor struct {
	id     peer.ID // not known before TLS is through
	source netip.Prefix
	since  time.Time
	conn   io.Closer
}

// guest is a peer that is connected, or is waited for.
type guest struct {
	admitted bool
	decided  chan struct{} // closed when it is admitted or gone
}

// visitorStreams is how many streams a connection may have before a hello is through. On a slow machine an honest
// peer has twelve: identification and its updates, a contact, a link, a state and the control topic, both ways.
const MaxPendingStreams = 16

func newLobby(room int, patience time.Duration) *PendingConns {
	return &PendingConns{room: room, patience: patience, waiting: map[string]*visitor{}, guests: map[peer.ID]*guest{}}
}

// Add takes a connection in, at first as an address alone, and returns the one that must go for it.
func (l *PendingConns) Add(at ma.Multiaddr, id peer.ID, conn io.Closer, now time.Time) (out io.Closer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if g := l.guests[id]; id != "" && g != nil && g.admitted {
		delete(l.waiting, at.String())
		return nil
	}
	if v := l.waiting[at.String()]; v != nil {
		v.id, v.conn = id, conn
		return nil
	}
	if len(l.waiting) >= l.room {
		out = l.evict()
	}
	l.waiting[at.String()] = &visitor{id: id, source: sourceOf(at), since: now, conn: conn}
	return out
}

// evict removes whoever has waited longest of the source with most visitors.
func (l *PendingConns) evict() io.Closer {
	crowd := map[netip.Prefix]int{}
	for _, v := range l.waiting {
		crowd[v.source]++
	}
	worst := ""
	for at, v := range l.waiting {
		old := l.waiting[worst]
		if old == nil || crowd[v.source] > crowd[old.source] ||
			crowd[v.source] == crowd[old.source] && v.since.Before(old.since) {
			worst = at
		}
	}
	out := l.waiting[worst].conn
	delete(l.waiting, worst)
	return out
}

// leave forgets a connection that was closed; connected tells whether the peer has another.
func (l *PendingConns) leave(at ma.Multiaddr, id peer.ID, connected func(peer.ID) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.waiting, at.String())
	if g := l.guests[id]; g != nil && !connected(id) {
		if !g.admitted {
			close(g.decided)
		}
		delete(l.guests, id)
	}
}

// Admit lets a peer in whose hello was right, and tells whether it was not in before.
func (l *PendingConns) Admit(id peer.ID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	g := l.guest(id)
	if g.admitted {
		return false
	}
	g.admitted = true
	close(g.decided)
	for at, v := range l.waiting {
		if v.id == id {
			delete(l.waiting, at)
		}
	}
	return true
}

// holds tells whether a peer is connected and was admitted.
func (l *PendingConns) holds(id peer.ID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	g := l.guests[id]
	return g != nil && g.admitted
}

func (l *PendingConns) guest(id peer.ID) *guest {
	g := l.guests[id]
	if g == nil {
		g = &guest{decided: make(chan struct{})}
		l.guests[id] = g
	}
	return g
}

// await blocks until a peer is admitted; false means that it went, or that the context ended.
func (l *PendingConns) await(ctx context.Context, id peer.ID) bool {
	l.mu.Lock()
	g := l.guest(id)
	l.mu.Unlock()
	select {
	case <-g.decided:
	case <-ctx.Done():
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return g.admitted
}

// Expire removes and returns those that waited too long or opened too many streams.
func (l *PendingConns) Expire(now time.Time) []io.Closer {
	l.mu.Lock()
	defer l.mu.Unlock()
	var out []io.Closer
	for at, v := range l.waiting {
		conn, connected := v.conn.(network.Conn)
		if now.Sub(v.since) > l.patience || connected && len(conn.GetStreams()) > MaxPendingStreams {
			out = append(out, v.conn)
			delete(l.waiting, at)
		}
	}
	return out
}

// sourceOf is the network that an address belongs to: what one customer of a provider has.
func sourceOf(at ma.Multiaddr) netip.Prefix {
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
func (l *PendingConns) Len() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.waiting)
}
