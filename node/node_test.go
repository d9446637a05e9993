package node

import (
	"context"
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/settings"
)

func TestThreePeersWithRestart(t *testing.T) {
	testkit.Slow(t)
	inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
		a := start(t, open(t, sim.config(t, "a")))
		b := start(t, open(t, sim.config(t, "b", a.Addrs()...)))
		configC := sim.config(t, "c", a.Addrs()...)
		c := start(t, open(t, configC))
		for _, r := range []*running{a, b, c} {
			testkit.Eventually(t, "two neighbours", func() bool { return len(r.mesh.Stats().Neighbours) == 2 })
			testkit.Eventually(t, "steps", func() bool { return r.Estimate().Steps > 400 })
		}
		saved := c.stop(t)
		before := a.Estimate().Steps
		testkit.Eventually(t, "the others go on", func() bool { return a.Estimate().Steps > before+20 })

		again := open(t, configC)
		if got := again.Estimate(); got.Steps != saved.Steps || got.Round != saved.Round {
			t.Errorf("resumed at step %d, round %d, stopped at %d, %d", got.Steps, got.Round, saved.Steps, saved.Round)
		}
		c = start(t, again)
		testkit.Eventually(t, "c has neighbours again", func() bool { return len(c.mesh.Stats().Neighbours) == 2 })
		testkit.Eventually(t, "c trains again", func() bool { return c.Estimate().Steps > saved.Steps+50 })
		for _, r := range []*running{a, b, c} {
			if score := r.stop(t).Score; score.Accuracy < 0.9 {
				t.Errorf("accuracy of %s is %.3f, want 0.9", r.config.Name, score.Accuracy)
			}
		}
	})
}

func TestHeartbeatScalesWithDeadAfter(t *testing.T) {
	t.Parallel()
	for dead, beat := range map[string]string{"1s": "200ms", "2s": "400ms", "5s": "1s", "1m": "1s"} {
		c, _, err := Load(settings.Sources{Set: []string{"version=1", "run=lab", "network.dead_after=" + dead}})
		if err != nil {
			t.Fatal(err)
		}
		if got := meshTiming(c).Heartbeat.String(); got != beat {
			t.Errorf("dead after %s: a heartbeat every %s, want %s", dead, got, beat)
		}
	}
}

func TestOpenErrors(t *testing.T) {
	t.Parallel()
	first := open(t, soloConfig(t))
	t.Cleanup(first.Close)
	tcp, _, _ := strings.Cut(first.Addrs()[0], "/p2p/")
	for _, c := range []struct {
		name   string
		change func(*Config)
		want   []string
	}{
		{"a port in use", func(c *Config) { c.Network.Listen = []string{tcp} }, []string{
			tcp, "in use", "--listen",
		}},
		{"an http port in use", func(c *Config) { c.Observe.HTTP = first.HTTP() }, []string{
			"observe.http", "choose another port",
		}},
		{"no password", func(c *Config) { c.Observe.HTTP = "0.0.0.0:0" }, []string{"observe.password_file"}},
		{"a folder in a file", func(c *Config) { c.Checkpoint.Dir = c.Identity.KeyFile }, []string{"checkpoint.dir"}},
		{"a folder in use", func(c *Config) { c.Checkpoint.Dir = first.config.Checkpoint.Dir }, []string{
			"another agent", "checkpoint.dir",
		}},
		{"an identity in use", func(c *Config) { c.Identity.KeyFile = first.config.Identity.KeyFile }, []string{
			"another agent", "identity.key_file",
		}},
		{"a log in a file", func(c *Config) { c.Observe.Events.File = c.Identity.KeyFile + "/events" }, []string{
			"open event log",
		}},
		{"no data", func(c *Config) { c.Train.Task.Dataset = "/nowhere/data.csv" }, []string{"/nowhere/data.csv"}},
		{"no command", func(c *Config) { c.Worker.Kind = config.KindExec }, []string{"worker.command is empty"}},
		{"index out of range", func(c *Config) {
			c.Data = Data{Index: 2, Partitions: make([]settings.Partition, 2)}
		}, []string{"data.index 2"}},
		{"members without me", func(c *Config) {
			c.Topology.Members = []string{string(first.ID())}
		}, []string{"topology.members does not list this peer", "add it"}},
	} {
		config := soloConfig(t)
		c.change(config)
		n, err := Open(config, Options{Minimal: true})
		if err == nil {
			n.Close()
			t.Errorf("%s is no error", c.name)
			continue
		}
		for _, want := range c.want {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %q does not contain %q", c.name, err, want)
			}
		}
	}
}

func TestMisuseReturnsErrors(t *testing.T) {
	t.Parallel()
	if _, err := Open(nil, Options{}); err == nil {
		t.Error("Open accepts a nil configuration")
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for name, first := range map[string]func(*Node){"Close": (*Node).Close, "Run": func(n *Node) { n.Run(ctx) }} {
		n := open(t, soloConfig(t))
		first(n)
		if _, err := n.Run(ctx); err == nil || !strings.Contains(err.Error(), "open a new one") {
			t.Errorf("Run after %s: %v", name, err)
		}
	}
}
