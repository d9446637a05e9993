package transport

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// dialer holds the dials in progress and the failed ones. All callers of Dial share one attempt per peer, because
// libp2p does not retry a failed address while any dial to the peer is in progress.
type dialer struct {
	mu       sync.Mutex
	attempts map[peer.ID]*attempt
	failures map[peer.ID]Failure
}

// attempt is a dial in progress.
type attempt struct {
	wake chan struct{} // signalled by Nudge and by new connections
	done chan struct{}
	err  error
}

// Failure describes the dials to a peer since the last connection to it.
type Failure struct {
	Since, Last time.Time // the start of the first and of the latest failed dial
	Err         error     // of the latest
}

const (
	// maxFailures bounds the remembered failures.
	maxFailures = 8192
	// maxRestarts bounds how often one dial starts again with new information.
	maxRestarts = 4
)

// Dial connects to a peer unless it is already connected. It also returns when the peer connects to this one.
func (h *Host) Dial(ctx context.Context, info peer.AddrInfo) error {
	if h.Connected(info.ID) {
		return nil
	}
	h.Peerstore().AddAddrs(info.ID, info.Addrs, peerstore.TempAddrTTL)
	a, started := h.startAttempt(info.ID)
	if a == nil {
		return context.Canceled
	}
	if !started && len(info.Addrs) > 0 { // the attempt may lack these addresses
		Signal(a.wake)
	}
	select {
	case <-a.done:
		return a.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// startAttempt returns the attempt to reach a peer, or nil during shutdown, and whether it is new.
func (h *Host) startAttempt(id peer.ID) (*attempt, bool) {
	d := &h.dialer
	d.mu.Lock()
	defer d.mu.Unlock()
	if a := d.attempts[id]; a != nil {
		return a, false
	}
	a := &attempt{wake: make(chan struct{}, 1), done: make(chan struct{})}
	if !h.Go(func() {
		start := time.Now()
		a.err = h.dial(id, a.wake)
		h.endAttempt(id, start, a.err)
		close(a.done)
	}) {
		return nil, false
	}
	d.attempts[id] = a
	return a, true
}

func (h *Host) endAttempt(id peer.ID, start time.Time, err error) {
	d := &h.dialer
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.attempts, id)
	if err == nil || h.Connected(id) {
		return
	}
	if len(d.failures) >= maxFailures {
		clear(d.failures)
	}
	f, known := d.failures[id]
	if !known {
		f.Since = start
	}
	f.Last, f.Err = start, err
	d.failures[id] = f
}

// dial connects to a peer. It starts again if the peer's addresses or the local network change, and once after a
// Nudge if the peer has a relay, which may have refused the first request.
func (h *Host) dial(id peer.ID, wake <-chan struct{}) error {
	nudged := false
	for restarts := 0; ; restarts++ {
		addrs, changed := h.Peerstore().Addrs(id), h.Changed()
		h.introduce(id, addrs)
		ctx, cancel := context.WithTimeout(h.Context(), h.Timing.Handshake)
		result := make(chan error, 1)
		go func() { result <- h.connect(ctx, id) }()
		for again := false; !again; {
			select {
			case err := <-result:
				cancel()
				if h.Connected(id) {
					return nil
				}
				return err
			case <-changed:
				changed, again = nil, restarts < maxRestarts
			case <-wake:
				if h.Connected(id) && !h.dialledOut(id) { // otherwise libp2p is identifying the peer, and returns soon
					cancel()
				}
				news := slices.ContainsFunc(h.Peerstore().Addrs(id), func(a ma.Multiaddr) bool {
					return !ma.Contains(addrs, a) || !nudged && IsRelayed(a)
				})
				again = news && restarts < maxRestarts && !h.Connected(id)
				nudged = nudged || again
			}
		}
		cancel()
		<-result //nolint:errcheck // the dial was abandoned
	}
}

func (h *Host) dialledOut(id peer.ID) bool {
	return slices.ContainsFunc(h.Network().ConnsToPeer(id), func(c network.Conn) bool {
		return c.Stat().Direction == network.DirOutbound
	})
}

// connect clears libp2p's back-off, which blocks an address for seconds after one failure, and dials.
func (h *Host) connect(ctx context.Context, id peer.ID) error {
	if s, ok := h.Network().(*swarm.Swarm); ok {
		s.Backoff().Clear(id)
	}
	return h.Connect(network.WithDialPeerTimeout(ctx, h.Timing.Handshake), peer.AddrInfo{ID: id})
}

// introduce completes a handshake with the relays among a peer's addresses, which serve only members, and then
// nudges the dial to that peer.
func (h *Host) introduce(id peer.ID, addrs []ma.Multiaddr) {
	greet := h.Greet.Load()
	if greet == nil {
		return
	}
	const maxRelays = 4
	addrs = ma.FilterAddrs(addrs, IsRelayed)
	for _, addr := range addrs[:min(len(addrs), maxRelays)] {
		if relay, ok := RelayOf(addr); ok && relay.ID != h.ID() && !h.Connected(relay.ID) {
			h.Go(func() {
				if (*greet)(relay) == nil {
					h.Nudge(id)
				}
			})
		}
	}
}

// RelayOf returns the relay through which addr leads.
func RelayOf(addr ma.Multiaddr) (peer.AddrInfo, bool) {
	before, circuit := ma.SplitFunc(addr, func(c ma.Component) bool { return c.Code() == ma.P_CIRCUIT })
	relay, err := peer.AddrInfoFromP2pAddr(before)
	if err != nil || circuit == nil {
		return peer.AddrInfo{}, false
	}
	return *relay, true
}

// DialDirect tries for a direct connection to a peer that is connected through a relay.
func (h *Host) DialDirect(ctx context.Context, id peer.ID) error {
	return h.connect(network.WithForceDirectDial(ctx, "leave the relay"), id)
}

// Nudge tells a dial in progress that the peer is alive and may have new addresses.
func (h *Host) Nudge(id peer.ID) {
	h.dialer.mu.Lock()
	defer h.dialer.mu.Unlock()
	if a := h.dialer.attempts[id]; a != nil {
		Signal(a.wake)
	}
}

// onConnected forgets the failures of a peer and ends the dial to it.
func (h *Host) onConnected(_ network.Network, c network.Conn) {
	h.dialer.mu.Lock()
	delete(h.dialer.failures, c.RemotePeer())
	h.dialer.mu.Unlock()
	h.Nudge(c.RemotePeer())
}

// Failure reports whether a dial to a peer has failed since the last connection to it.
func (h *Host) Failure(id peer.ID) (Failure, bool) {
	h.dialer.mu.Lock()
	defer h.dialer.mu.Unlock()
	f, failed := h.dialer.failures[id]
	return f, failed
}

// Connected reports whether there is a connection to a peer.
func (h *Host) Connected(id peer.ID) bool {
	return h.Network().Connectedness(id) == network.Connected
}

// HasDirect reports whether there is a connection to a peer that needs no relay.
func (h *Host) HasDirect(id peer.ID) bool {
	return slices.ContainsFunc(h.Network().ConnsToPeer(id), func(c network.Conn) bool {
		return !IsRelayed(c.RemoteMultiaddr()) && !c.IsClosed()
	})
}

// Disconnect closes all connections to a peer.
func (h *Host) Disconnect(id peer.ID) {
	h.Network().ClosePeer(id) //nolint:errcheck // fails only if the connection is already broken
}

// OnConnectionChange calls f whenever a connection to a peer opens or closes. f must not block.
func (h *Host) OnConnectionChange(f func(peer.ID)) {
	notify := func(_ network.Network, c network.Conn) { f(c.RemotePeer()) }
	h.Network().Notify(&network.NotifyBundle{ConnectedF: notify, DisconnectedF: notify})
}

// Location formats an address for messages: as its IP address, if it has one.
func Location(at ma.Multiaddr) string {
	ip, err := manet.ToIP(at)
	switch {
	case err != nil:
		return at.String()
	case IsRelayed(at):
		return "the far side of the relay " + ip.String()
	}
	return ip.String()
}

// Causes returns the error of each address that a failed dial tried, or nil if err has no such details.
func Causes(err error) []swarm.TransportError {
	if dial, ok := errors.AsType[*swarm.DialError](err); ok {
		return dial.DialErrors
	}
	return nil
}

// Dial delays of the less preferred transports.
const (
	quicDelay  = 300 * time.Millisecond
	relayDelay = 500 * time.Millisecond
)

// maxDialAddrs bounds the addresses of one transport that a dial tries. A peer can list hundreds in libp2p's identify
// protocol.
const maxDialAddrs = 32

// rankDials orders addresses as TCP, QUIC, relay, and dials those of one kind together. TCP is first because QUIC
// needs 2.5 times the CPU time for bulk data.
func rankDials(addrs []ma.Multiaddr) []network.AddrDelay {
	ranked := make([]network.AddrDelay, 0, len(addrs))
	taken := map[time.Duration]int{}
	for _, addr := range addrs {
		if taken[dialDelay(addr)]++; taken[dialDelay(addr)] > maxDialAddrs {
			continue
		}
		ranked = append(ranked, network.AddrDelay{Addr: addr, Delay: dialDelay(addr)})
	}
	slices.SortStableFunc(ranked, func(a, b network.AddrDelay) int { return int(a.Delay - b.Delay) })
	if len(ranked) > 0 { // dial the best available address immediately
		first := ranked[0].Delay
		for i := range ranked {
			ranked[i].Delay -= first
		}
	}
	return ranked
}

func dialDelay(addr ma.Multiaddr) time.Duration {
	switch {
	case IsRelayed(addr):
		return relayDelay
	case hasProtocol(addr, ma.P_TCP):
		return 0
	case manet.IsIPLoopback(addr):
		return quicDelay / 10
	}
	return quicDelay
}
