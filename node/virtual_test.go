package node

import (
	"bytes"
	"crypto/sha256"
	"os"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/starling-ml/starling/internal/test/virtual"
	"github.com/starling-ml/starling/settings"
)

// simNetwork configures the nodes of a simulated network.
type simNetwork struct{ hosts int }

// inVirtualTime is virtual.Run on a network as fast as loopback. Every trainer needs a pace, or the time stands still.
// No node can have a script or an HTTP server.
func inVirtualTime(t *testing.T, test func(t *testing.T, sim *simNetwork)) {
	t.Helper()
	virtual.Run(t, virtual.Link{Latency: 100 * time.Microsecond, Mibps: 1000}, func(t *testing.T, _ *virtual.Network) {
		test(t, &simNetwork{})
	})
}

// config is agentConfig for the next host of the network. The agent's identity follows from its name.
func (sim *simNetwork) config(t *testing.T, name string, peers ...string) *Config {
	t.Helper()
	c := agentConfig(t, name, peers...)
	c.Network.Listen = []string{virtual.Addr(sim.hosts)}
	sim.hosts++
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
