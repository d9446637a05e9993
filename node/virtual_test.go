package node

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"net"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/p2p/transport/quicreuse"
	"github.com/marcopolo/simnet"

	"github.com/starling-ml/starling/internal/testhook"
	"github.com/starling-ml/starling/settings"
)

// simNetwork connects the nodes of a test in virtual time.
type simNetwork struct {
	mu    sync.Mutex // guards net
	net   *simnet.Simnet
	hosts byte
}

const (
	simLatency   = 100 * time.Microsecond // as on loopback
	simBandwidth = 1000 * simnet.Mibps
)

// inVirtualTime runs a test in a synctest bubble, where computing takes no time, so that the load of the machine cannot
// change a result. Every trainer needs a pace, or the time stands still. No node can have a script or an HTTP server.
//
// The test must not be parallel. It runs with GOMAXPROCS=1, because simultaneous timers can otherwise crash the race
// detector (golang/go issue 78156).
func inVirtualTime(t *testing.T, test func(t *testing.T, sim *simNetwork)) {
	t.Helper()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(t *testing.T) {
		sim := &simNetwork{net: &simnet.Simnet{
			LatencyFunc: simnet.StaticLatency(simLatency), Logger: slog.New(slog.DiscardHandler),
		}}
		sim.net.Start()
		testhook.QUICOptions = sim.options
		t.Cleanup(func() {
			time.Sleep(time.Minute) // the bubble must outlast the timeouts of closed connections
			sim.net.Close()
			testhook.QUICOptions = nil
		})
		test(t, sim)
	})
}

// config is agentConfig for the next host of the network. The agent's identity follows from its name.
func (sim *simNetwork) config(t *testing.T, name string, peers ...string) *Config {
	t.Helper()
	sim.hosts++
	c := agentConfig(t, name, peers...)
	c.Network.Listen = []string{fmt.Sprintf("/ip4/10.0.0.%d/udp/4001/quic-v1", sim.hosts)}
	c.Network.DeadAfter = DefaultConfig().Network.DeadAfter
	c.Observe.HTTP = ""
	c.Observe.Events.Level = DefaultConfig().Observe.Events.Level
	c.Checkpoint.Every = settings.Duration(5 * time.Second)
	setStep(c, 50*time.Millisecond) // few steps pass while a test waits for a timer

	seed := sha256.Sum256([]byte(name))
	key, _, err := crypto.GenerateEd25519Key(bytes.NewReader(seed[:]))
	check(t, err)
	encoded, err := crypto.MarshalPrivateKey(key)
	check(t, err)
	check(t, os.WriteFile(string(c.Identity.KeyFile), encoded, 0o600))
	return c
}

// options replaces the UDP sockets of one mesh.
func (sim *simNetwork) options() []quicreuse.Option {
	link := simnet.LinkSettings{BitsPerSecond: simBandwidth}
	source := &fixedSource{}
	return []quicreuse.Option{
		quicreuse.OverrideSourceIPSelector(func() (quicreuse.SourceIPSelector, error) { return source, nil }),
		quicreuse.OverrideListenUDP(func(_ string, address *net.UDPAddr) (net.PacketConn, error) {
			sim.mu.Lock()
			defer sim.mu.Unlock()
			source.ip.Store(&address.IP)
			return sim.net.NewEndpoint(address, simnet.NodeBiDiLinkSettings{Downlink: link, Uplink: link}), nil
		}),
	}
}

// fixedSource makes a host dial from the address on which it listens.
type fixedSource struct{ ip atomic.Pointer[net.IP] }

func (f *fixedSource) PreferredSourceIPForDestination(*net.UDPAddr) (net.IP, error) {
	return *f.ip.Load(), nil
}
