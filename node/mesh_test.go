package node

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/vec"
)

func TestMismatchedPeersRejectEachOther(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*Config)
		want   string // printed by both peers
	}{
		{"model", func(c *Config) { c.Train.Task.Model = "mlp-8" }, `"layer1.weight" is [64, `},
		{"seed", func(c *Config) { c.Train.Seed = 2 }, "give both the same seed"},
		{"recipe", func(c *Config) { c.Train.Recipe = "pulse" }, "has recipe "},
		{"topology", func(c *Config) { c.Topology.Graph = "ring" }, "has graph "},
	} {
		t.Run(c.name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
				var sa, sb console
				a := startWithConsole(t, sim.config(t, "a"), &sa)
				config := sim.config(t, "b", a.Addrs()...)
				c.change(config)
				b := startWithConsole(t, config, &sb)
				for _, s := range []*console{&sa, &sb} {
					s.eventually(t, "refused    ")
					s.eventually(t, c.want)
					s.eventually(t, "alone; training")
					if strings.Contains(s.text(), "nobody answers") {
						t.Errorf("a refusal does not stand alone:\n%s", s.text())
					}
				}
				before := [2]uint64{a.Estimate().Steps, b.Estimate().Steps}
				testkit.Eventually(t, "both train on", func() bool {
					return a.Estimate().Steps > before[0] && b.Estimate().Steps > before[1]
				})
				for _, r := range []*running{a, b} {
					if n := len(r.mesh.Stats().Neighbours); n != 0 {
						t.Errorf("%s has %d neighbours", r.config.Name, n)
					}
					r.stop(t)
				}
			})
		})
	}
}

func TestDivergenceDoesNotSpread(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
		a := start(t, open(t, sim.config(t, "a")))
		b := start(t, open(t, sim.config(t, "b", a.Addrs()...)))
		config := sim.config(t, "c", a.Addrs()...)
		diverge(config)
		config.Train.LocalSteps = 8
		c := start(t, open(t, config))
		<-c.done
		if !errors.Is(c.err, ErrDiverged) {
			t.Errorf("c ended in round %d with %v", c.result.Round, c.err)
		}
		for _, r := range []*running{a, b} {
			testkit.Eventually(t, "one neighbour", func() bool { return len(r.mesh.Stats().Neighbours) == 1 })
			before := r.Estimate().Round
			testkit.Eventually(t, "more rounds", func() bool { return r.Estimate().Round > before+5 })
		}
		for _, r := range []*running{a, b} {
			if result := r.stop(t); !vec.Finite(result.Params) {
				t.Errorf("%s has parameters that are not finite", r.config.Name)
			}
		}
	})
}

// refusingPort returns a port on which nothing listens. A connection occupies it, so that no other test is given it.
func refusingPort(t *testing.T) int {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	t.Cleanup(func() { listener.Close() })
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}}
	conn, err := dialer.Dial("tcp", listener.Addr().String())
	check(t, err)
	t.Cleanup(func() { conn.Close() })
	return conn.LocalAddr().(*net.TCPAddr).Port
}

func TestUnreachableBootstrapPeer(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	gone := open(t, agentConfig(t, "gone"))
	addr := fmt.Sprintf("/ip4/127.0.0.1/tcp/%d/p2p/%s", refusingPort(t), gone.ID())
	gone.Close()
	var s console
	n, err := Open(agentConfig(t, "a", addr), Options{Minimal: true, Say: s.say})
	if err != nil {
		t.Fatal(err)
	}
	n.origin = n.origin.Add(-5 * time.Second) // skip the delay before the message
	r := start(t, n)
	s.eventually(t, "no peer reached yet (1 address, 0 answered); retrying\n  "+addr+": refused")
	before := r.Estimate().Steps
	testkit.Eventually(t, "steps", func() bool { return r.Estimate().Steps > before })
	testkit.Eventually(t, "ready", func() bool { return *r.ready.Load() == nil })
	r.stop(t)
	if told := strings.Count(s.text(), "no peer reached yet"); told != 1 {
		t.Errorf("printed %d times", told)
	}
	if *r.ready.Load() == nil {
		t.Error("a peer that has ended is ready")
	}
}

func TestDifferingSettingsWarnOnce(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
		var sa, sb console
		ca := sim.config(t, "a")
		ca.Train.LR, ca.Train.Task.Batch = 0.05, 8
		a := startWithConsole(t, ca, &sa)
		cb := sim.config(t, "b", a.Addrs()...)
		cb.Train.LR, cb.Train.Task.Batch, cb.Train.LocalSteps = 0.1, 8, 3
		b := startWithConsole(t, cb, &sb)
		sa.eventually(t, "differs    b has train.local_steps 3 (here 1), train.lr 0.1 (here 0.05) (W105)\n")
		sb.eventually(t, "differs    a has train.local_steps 1 (here 3), train.lr 0.05 (here 0.1) (W105)\n")
		before := a.Estimate().Round
		testkit.Eventually(t, "rounds", func() bool { return a.Estimate().Round > before+5 })
		b.stop(t)
		again := startWithConsole(t, cb, &sb)
		testkit.Eventually(t, "b is back", func() bool { return strings.Contains(sa.text(), "joined     b again") })
		again.stop(t)
		a.stop(t)
		if told := strings.Count(sa.text(), "differs"); told != 1 {
			t.Errorf("a said it %d times:\n%s", told, sa.text())
		}
	})
}

// In real time, the peers may train apart for so long that one closes the link itself, to fetch the other's model.
func TestNeighbourDetectsCrash(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
		var s console
		a := startWithConsole(t, sim.config(t, "a"), &s)
		b := start(t, open(t, sim.config(t, "b", a.Addrs()...)))
		s.eventually(t, "joined     b")
		b.kill(ErrKilled)
		<-b.done
		s.eventually(t, "left       b has lost its connection")
		before := a.Estimate().Steps
		testkit.Eventually(t, "a goes on", func() bool { return a.Estimate().Steps > before+20 })
		a.stop(t)
	})
}

func TestFixedMembersFollowGraph(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
		ca, cb, cc := sim.config(t, "a"), sim.config(t, "b"), sim.config(t, "c")
		var ids []string
		for _, c := range []*Config{ca, cb, cc} {
			n := open(t, c) // makes the identity
			ids = append(ids, string(n.ID()))
			n.Close()
		}
		for _, c := range []*Config{ca, cb, cc} {
			c.Topology.Topology = settings.Topology{Graph: "edges", Edges: [][]float64{{0, 1}, {1, 2}}}
			c.Topology.Members = ids
		}
		b := start(t, open(t, cb))
		ca.Network.Peers, cc.Network.Peers = b.Addrs(), b.Addrs()
		a, c := start(t, open(t, ca)), start(t, open(t, cc))
		for r, want := range map[*running]int{a: 1, b: 2, c: 1} {
			testkit.Eventually(t, fmt.Sprintf("%s has %d neighbours", r.config.Name, want), func() bool {
				return len(r.mesh.Stats().Neighbours) == want
			})
			before := r.Estimate().Round
			testkit.Eventually(t, "rounds", func() bool { return r.Estimate().Round > before+10 })
		}
		a.stop(t)
		testkit.Eventually(t, "b has lost one", func() bool { return len(b.mesh.Stats().Neighbours) == 1 })
		b.stop(t)
		if got := len(b.members.List()); got != 3 {
			t.Errorf("b counts %d members of 3", got)
		}
		c.stop(t)
	})
}

// The neighbour is suspended, so it stays connected but reads nothing.
func TestShutdownWithUnresponsiveNeighbour(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	var s console
	a := startWithConsole(t, agentConfig(t, "a"), &s)
	stuck := launch(t, t.TempDir(), a.Addrs())
	s.eventually(t, "joined     child")
	stuck.pause(t)
	a.kill(nil)
	select {
	case <-a.done:
	case <-time.After(30 * time.Second): // a blocked write times out only after a minute
		t.Fatal("the goodbye waits for a neighbour that does not read")
	}
	if a.err != nil {
		t.Error(a.err)
	}
}
