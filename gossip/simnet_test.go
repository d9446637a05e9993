package gossip

import (
	"fmt"
	"testing"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/internal/test/virtual"
)

const oneWay = 20 * time.Millisecond

// simNetwork opens peers on a simulated network.
type simNetwork struct{ *virtual.Network }

// inVirtualTime is virtual.Run on a wide-area network.
func inVirtualTime(t *testing.T, test func(t *testing.T, sim simNetwork)) {
	t.Helper()
	virtual.Run(t, virtual.Link{Latency: oneWay, Mibps: 50}, func(t *testing.T, n *virtual.Network) {
		test(t, simNetwork{n})
	})
}

// config returns the configuration of a simulated host, with the default timing.
func (simNetwork) config(t *testing.T, host int) Config {
	c := testConfig(t, fmt.Sprint("peer", host))
	c.Listen = []string{virtual.Addr(host)}
	c.Timing = Timing{}
	return c
}

// peer opens a simulated host with the given contacts.
func (sim simNetwork) peer(t *testing.T, host int, knows ...string) *testPeer {
	t.Helper()
	c := sim.config(t, host)
	c.Peers = knows
	return openPeer(t, c)
}

// One of ten hosts loses all packets, without its connections closing, and later recovers.
func TestCutOff(t *testing.T) {
	testkit.Slow(t)
	inVirtualTime(t, func(t *testing.T, sim simNetwork) {
		const n = 10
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
		sim.Drop(func(from, to int) bool { return from == 0 || to == 0 })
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
		sim.Drop(nil)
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
