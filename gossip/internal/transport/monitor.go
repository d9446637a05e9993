package transport

import (
	"context"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
	"github.com/quic-go/quic-go"
	"go.uber.org/zap"
)

// monitor detects changes of the local network and closes dead connections. After a router restart or an address
// change, TCP and QUIC need 30 s or more to notice, and libp2p prefers the dead connection to a new one meanwhile.
//
// It counts ticks instead of time, so that a pause of this process does not count against a connection.
type monitor struct {
	host  *Host
	conns map[network.Conn]*connState
	ips   []localIP
	last  time.Time // of the previous tick, by the wall clock, which runs while the machine sleeps
}

type connState struct {
	received int64
	silent   int  // ticks since received changed
	probed   int  // ticks since the unanswered probe; 0 if there is none
	doubted  bool // the connection must prove that it works
	unused   int  // ticks for which a relayed connection has had no stream of the mesh
}

// Thresholds of the monitor in ticks, of which there are deadTicks per Timing.DeadAfter.
const (
	deadTicks   = 10
	probeTicks  = 4
	unusedTicks = 20
)

// watchTag is the connection manager's tag of the peers whose connections are probed when they are idle.
const watchTag = "watched: "

// Reasons to watch a peer.
const (
	WatchContact = watchTag + "contact"
	WatchRelay   = watchTag + "relay"
	WatchClient  = watchTag + "relay client"
)

// changes broadcasts changes of the local network.
type changes struct {
	next    atomic.Pointer[chan struct{}]
	doubted atomic.Bool
}

// Changed returns a channel that is closed when the local addresses next change or the machine wakes from sleep.
func (h *Host) Changed() <-chan struct{} { return *h.changes.next.Load() }

func (c *changes) broadcast() {
	next := make(chan struct{})
	if old := c.next.Swap(&next); old != nil {
		close(*old)
	}
}

// Drop closes a connection that seems dead, and probes all others, because the cause may be the local network.
func (h *Host) Drop(c network.Conn) {
	h.changes.doubted.Store(true)
	go c.Close() //nolint:errcheck // fails only if already broken
}

// StartMonitor starts to watch the local network and the connections.
func (h *Host) StartMonitor() {
	m := &monitor{host: h, conns: map[network.Conn]*connState{}, ips: localIPs(), last: time.Now().Round(0)}
	h.Every(max(h.Timing.DeadAfter, time.Second)/deadTicks, m.tick)
}

func (m *monitor) tick(time.Time) {
	h, now, ips := m.host, time.Now().Round(0), localIPs()
	changed := !slices.Equal(ips, m.ips) || now.Sub(m.last) > max(h.Timing.DeadAfter, time.Second)
	m.ips, m.last = ips, now
	doubted := h.changes.doubted.Swap(false) || changed
	before := m.conns
	m.conns = make(map[network.Conn]*connState, len(before))
	for _, c := range h.Network().Conns() {
		state := before[c]
		if state == nil {
			state = &connState{}
		}
		state.doubted = state.doubted || doubted
		m.conns[c] = state
		if changed && lostAddress(c.LocalMultiaddr()) || m.dead(c, state) {
			h.Log.Info("connection is dead", zap.Stringer("peer", c.RemotePeer()), zap.Stringer("at", c.RemoteMultiaddr()))
			h.Drop(c)
		} else if m.superfluous(c, state) {
			go c.Close() //nolint:errcheck // fails only if already broken
		}
	}
	if changed {
		h.changes.broadcast()
	}
}

func lostAddress(local ma.Multiaddr) bool {
	return ipOf(local).IsValid() && !manet.IsIPUnspecified(local) && !OnThisMachine(local)
}

// dead reports whether a connection has ignored a probe. It probes one that is silent and needed or in doubt.
func (m *monitor) dead(c network.Conn, state *connState) bool {
	if received := bytesReceived(c); received != state.received {
		*state = connState{received: received, unused: state.unused}
		return false
	}
	state.silent++
	switch {
	case state.probed > 0:
		state.probed++
	case state.silent >= probeTicks && (state.doubted || m.watched(c.RemotePeer())):
		state.probed = 1
		m.host.Go(func() { m.probe(c) })
	}
	if state.probed <= deadTicks-probeTicks {
		return false
	}
	var socket *batchSocket // the probe may be queued behind a model
	if c.As(&socket) {
		at := socket.lastAck()
		return at == 0 || Clock()-at >= int64(m.host.Timing.DeadAfter/2)
	}
	return true
}

func (m *monitor) watched(id peer.ID) bool {
	tagged := func(tag string) bool { return m.host.ConnManager().IsProtected(id, tag) }
	return slices.ContainsFunc([]string{WatchContact, WatchRelay, WatchClient}, tagged) ||
		len(m.host.Network().ConnsToPeer(id)) > 1
}

// probe makes the peer send something: libp2p begins to negotiate a protocol on every new stream.
func (m *monitor) probe(c network.Conn) {
	ctx, cancel := context.WithTimeout(m.host.Context(), m.host.Timing.Handshake)
	defer cancel()
	stream, err := c.NewStream(ctx)
	if err != nil {
		return
	}
	defer stream.Reset()
	defer context.AfterFunc(ctx, func() { stream.Reset() })()
	if stream.CloseWrite() == nil {
		io.CopyN(io.Discard, stream, 1) //nolint:errcheck // the monitor counts the connection's bytes
	}
}

// superfluous reports whether a relayed connection has been unused for a while, and the peer is either not needed or
// connected directly. Each circuit takes two of the relay's streams.
func (m *monitor) superfluous(c network.Conn, state *connState) bool {
	id := c.RemotePeer()
	used := func(s network.Stream) bool { return strings.HasPrefix(string(s.Protocol()), "/starling/") }
	if state.unused++; !IsRelayed(c.RemoteMultiaddr()) || slices.ContainsFunc(c.GetStreams(), used) {
		state.unused = 0
	}
	return state.unused > unusedTicks && (m.host.HasDirect(id) || !m.host.ConnManager().IsProtected(id, ""))
}

// bytesReceived returns how much a connection has received, including the transport's own packets.
func bytesReceived(c network.Conn) int64 {
	var socket *batchSocket
	var datagrams *quic.Conn
	switch {
	case c.As(&socket):
		return socket.received.Load()
	case c.As(&datagrams):
		return int64(datagrams.ConnectionStats().BytesReceived)
	}
	return Clock() // an unknown transport is never silent
}
