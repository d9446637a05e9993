package gossip

import (
	"fmt"
	"net"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/p2p/transport/quicreuse"
	"github.com/marcopolo/simnet"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/test/testkit"
)

// inVirtualTime runs a test in a synctest bubble with GOMAXPROCS=1. With more, simultaneous timers can crash the
// race detector (golang/go issue 78156).
func inVirtualTime(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, test)
}

// simNetwork connects real hosts through a simulated network that can drop packets.
type simNetwork struct {
	net *simnet.Simnet
	cut atomic.Pointer[func(from, to int) bool] // selects the packets to drop; nil drops none
}

const oneWay = 20 * time.Millisecond

func newSimNetwork() *simNetwork {
	sim := &simNetwork{}
	sim.net = &simnet.Simnet{LatencyFunc: func(p *simnet.Packet) time.Duration {
		if cut := sim.cut.Load(); cut != nil && (*cut)(hostOf(p.From), hostOf(p.To)) {
			return 24 * time.Hour // longer than any test
		}
		return oneWay
	}}
	return sim
}

func (sim *simNetwork) address(host int) *net.UDPAddr {
	return &net.UDPAddr{IP: net.IPv4(10, 0, 0, byte(host+1)), Port: 4001}
}

func hostOf(address net.Addr) int {
	return int(address.(*net.UDPAddr).IP.To4()[3]) - 1
}

// drop sets which packets are dropped. nil drops none.
func (sim *simNetwork) drop(cut func(from, to int) bool) {
	if cut == nil {
		sim.cut.Store(nil)
		return
	}
	sim.cut.Store(&cut)
}

// config returns the configuration of a simulated host, with the default timing.
func (sim *simNetwork) config(t *testing.T, host int) Config {
	c := testConfig(t, fmt.Sprint("peer", host))
	c.Listen = []string{fmt.Sprintf("/ip4/%s/udp/4001/quic-v1", sim.address(host).IP)}
	c.Timing, c.extra = Timing{}, sim.options()
	return c
}

// peer opens a simulated host with the given contacts.
func (sim *simNetwork) peer(t *testing.T, host int, knows ...string) *testPeer {
	t.Helper()
	c := sim.config(t, host)
	c.Peers = knows
	return openPeer(t, c)
}

// options replaces a host's UDP sockets with the simulated network.
func (sim *simNetwork) options() []quicreuse.Option {
	link := simnet.NodeBiDiLinkSettings{
		Downlink: simnet.LinkSettings{BitsPerSecond: 50 * simnet.Mibps},
		Uplink:   simnet.LinkSettings{BitsPerSecond: 50 * simnet.Mibps},
	}
	source := &fixedSource{}
	return []quicreuse.Option{
		quicreuse.OverrideSourceIPSelector(func() (quicreuse.SourceIPSelector, error) { return source, nil }),
		quicreuse.OverrideListenUDP(func(_ string, address *net.UDPAddr) (net.PacketConn, error) {
			source.ip.Store(&address.IP)
			return sim.net.NewEndpoint(address, link), nil
		}),
	}
}

type fixedSource struct{ ip atomic.Pointer[net.IP] }

func (f *fixedSource) PreferredSourceIPForDestination(*net.UDPAddr) (net.IP, error) {
	return *f.ip.Load(), nil
}

// One of ten hosts loses all packets, without its connections closing, and later recovers.
func TestCutOff(t *testing.T) {
	testkit.Slow(t)
	inVirtualTime(t, func(t *testing.T) {
		const n = 10
		sim := newSimNetwork()
		sim.net.Start()
		defer sim.net.Close()
		peers := make([]*testPeer, n)
		for host := range peers {
			peers[host] = sim.peer(t, host)
		}
		ring(t, peers)
		for _, p := range peers {
			next[Up](t, p)
			next[Up](t, p)
		}
		time.Sleep(3 * time.Second)
		cutAt := time.Now()
		sim.drop(func(from, to int) bool { return from == 0 || to == 0 })
		for _, p := range []*testPeer{peers[1], peers[n-1], peers[0], peers[0]} {
			if down := next[Down](t, p); down.Reason != DownSilent {
				t.Errorf("%+v", down)
			}
			dead, beat := DefaultTiming().DeadAfter, DefaultTiming().Heartbeat
			if took := time.Since(cutAt); took < dead-beat || took > dead+beat {
				t.Errorf("a silent neighbour was noticed after %v", took)
			}
		}
		time.Sleep(20 * time.Second)
		healedAt := time.Now()
		sim.drop(nil)
		for _, p := range []*testPeer{peers[1], peers[n-1]} {
			if up := next[Up](t, p); up.Peer != peers[0].id() {
				t.Errorf("%+v", up)
			}
		}
		if took := time.Since(healedAt); took > 2*DefaultTiming().RetryMax {
			t.Errorf("the links were back after %v", took)
		}
		for host, p := range peers { // the others noticed nothing
			p.mu.Lock()
			log := p.log
			p.mu.Unlock()
			for _, event := range log {
				if down, ok := event.(Down); ok && host > 1 && host < n-1 {
					t.Errorf("%s saw %+v", p.mesh.config.Hello.Name, down)
				}
			}
		}
		for _, p := range peers {
			p.mesh.Close()
		}
	})
}

func ring(t *testing.T, peers []*testPeer) {
	t.Helper()
	n := len(peers)
	for i, p := range peers {
		var neighbours []consensus.Peer
		for _, other := range []*testPeer{peers[(i+1)%n], peers[(i+n-1)%n]} {
			addAddrs(p.mesh, other.mesh)
			neighbours = append(neighbours, other.id())
		}
		if err := p.mesh.SetNeighbours(1, neighbours); err != nil {
			t.Fatal(err)
		}
	}
}
