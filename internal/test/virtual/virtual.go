// Package virtual runs tests of real libp2p hosts in virtual time, on a simulated network. Only tests import it.
package virtual

import (
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/p2p/transport/quicreuse"
	"github.com/marcopolo/simnet"

	"github.com/starling-ml/starling/internal/testhook"
)

// Link describes the link of every host.
type Link struct {
	Latency time.Duration // one way
	Mibps   int           // mebibits per second, in each direction
}

// Network carries the QUIC packets of every mesh that opens during [Run].
type Network struct {
	link    Link
	dropped atomic.Pointer[func(from, to int) bool] // never nil, but the function may be

	mu  sync.Mutex // serialises the creation of endpoints
	sim *simnet.Simnet
}

// Run runs a test in a synctest bubble, where computing takes no time, so that the load of the machine cannot cause a
// timeout. The network closes after the test's own cleanups.
//
// The test must not be parallel, because Run replaces the sockets of all meshes. It also sets GOMAXPROCS to 1, because
// simultaneous timers can otherwise crash the race detector (golang/go issue 78156).
func Run(t *testing.T, link Link, test func(t *testing.T, n *Network)) {
	t.Helper()
	t.Setenv("GOMAXPROCS", "1") // panics in a parallel test
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(t *testing.T) {
		n := &Network{link: link}
		n.Drop(nil)
		n.sim = &simnet.Simnet{LatencyFunc: n.latency, Logger: slog.New(slog.DiscardHandler)}
		n.sim.Start()
		testhook.QUICOptions = n.options
		t.Cleanup(func() {
			time.Sleep(time.Minute) // the bubble must outlast the timeouts of closed connections
			n.sim.Close()
			testhook.QUICOptions = nil
		})
		test(t, n)
	})
}

// Addr returns the address on which a host listens. Hosts are numbered from 0 to 253, and host 0 is at 10.0.0.1.
func Addr(host int) string { return fmt.Sprintf("/ip4/10.0.0.%d/udp/4001/quic-v1", host+1) }

func hostOf(address net.Addr) int { return int(address.(*net.UDPAddr).IP.To4()[3]) - 1 }

// Drop selects the pairs of hosts whose packets are lost from now on. nil selects none.
func (n *Network) Drop(selected func(from, to int) bool) { n.dropped.Store(&selected) }

func (n *Network) latency(p *simnet.Packet) time.Duration {
	dropped := *n.dropped.Load()
	if dropped != nil && dropped(hostOf(p.From), hostOf(p.To)) {
		return 24 * time.Hour // longer than any test
	}
	return n.link.Latency
}

// options replaces the UDP sockets of one mesh.
func (n *Network) options() []quicreuse.Option {
	link := simnet.LinkSettings{BitsPerSecond: n.link.Mibps * simnet.Mibps}
	source := &fixedSource{}
	return []quicreuse.Option{
		quicreuse.OverrideSourceIPSelector(func() (quicreuse.SourceIPSelector, error) { return source, nil }),
		quicreuse.OverrideListenUDP(func(_ string, address *net.UDPAddr) (net.PacketConn, error) {
			n.mu.Lock()
			defer n.mu.Unlock()
			source.ip.Store(&address.IP)
			return n.sim.NewEndpoint(address, simnet.NodeBiDiLinkSettings{Downlink: link, Uplink: link}), nil
		}),
	}
}

// fixedSource makes a host dial from the address on which it listens.
type fixedSource struct{ ip atomic.Pointer[net.IP] }

// PreferredSourceIPForDestination implements quicreuse.SourceIPSelector.
func (f *fixedSource) PreferredSourceIPForDestination(*net.UDPAddr) (net.IP, error) {
	return *f.ip.Load(), nil
}
