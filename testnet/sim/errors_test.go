package sim_test

import (
	"errors"
	"io"
	"math"
	"strings"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/testnet/sim"
)

func twoPeers() sim.Config {
	pace := func() consensus.Duration { return unit }
	return sim.Config{
		Graph: circulant(2, 2), Params: []float32{0}, Options: consensus.Options{Recipe: "swift"}, SaveEvery: unit,
		Peers: []sim.Peer{{Name: "a", Pace: pace}, {Name: "b", Pace: pace}},
	}
}

// runError runs c with one fault and returns the error of New or of the run.
func runError(c sim.Config, fault func(*sim.Network)) error {
	n, err := sim.New(c)
	if err != nil {
		return err
	}
	n.At(at(0.5), func() { fault(n) })
	n.Run(at(10))
	return n.Err()
}

func TestInvalidValuesAreErrors(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*sim.Config){
		"take no time":  func(c *sim.Config) { c.Peers[0].Pace = func() consensus.Duration { return 0 } },
		"takes -1 ns":   func(c *sim.Config) { c.Peers[0].Pace = func() consensus.Duration { return -1 } },
		"Latency:-1":    func(c *sim.Config) { c.Peers[0].Link.Latency = -1 },
		"Loss:5":        func(c *sim.Config) { c.Peers[0].Link.Loss = 5 },
		"Silence -1":    func(c *sim.Config) { c.Silence = -1 },
		"Config.Params": func(c *sim.Config) { c.Params[0] = float32(math.NaN()) },
	} {
		c := twoPeers()
		change(&c)
		if err := runError(c, func(*sim.Network) {}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestInvalidFaultsAreErrors(t *testing.T) {
	t.Parallel()
	for want, fault := range map[string]func(*sim.Network){
		`peer "c"`:     func(n *sim.Network) { n.Kill("c") },
		`peer "d"`:     func(n *sim.Network) { n.Leave("d") },
		`peer "e"`:     func(n *sim.Network) { n.Pause("e") },
		`peer "f"`:     func(n *sim.Network) { n.Resume("f") },
		`peer "g"`:     func(n *sim.Network) { n.Slow("g", 2) },
		`peer "h"`:     func(n *sim.Network) { n.Side("h", 1) },
		`peer "i"`:     func(n *sim.Network) { n.Turn("i", nil) },
		`peer "j"`:     func(n *sim.Network) { n.Teach("j", nil) },
		`peer "k"`:     func(n *sim.Network) { n.SetLink("k", sim.Link{}) },
		`peer "l"`:     func(n *sim.Network) { _ = n.Restart("l", false) },
		"factor of -1": func(n *sim.Network) { n.Slow("a", -1) },
		"Rate:-1":      func(n *sim.Network) { n.SetLink("a", sim.Link{Rate: -1}) },
	} {
		if err := runError(twoPeers(), fault); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

// failingTrainer returns the given errors. With a restore error it diverges, so that it is restored.
type failingTrainer struct{ step, state, restore error }

func (f failingTrainer) Step(params []float32) (float32, error) {
	if f.restore != nil {
		params[0] = float32(math.NaN())
	}
	return 0, f.step
}

func (f failingTrainer) State() ([]byte, error) { return nil, f.state }
func (f failingTrainer) Restore([]byte) error   { return f.restore }

func TestTrainerErrorsAreWrapped(t *testing.T) {
	t.Parallel()
	for _, trainer := range []failingTrainer{{step: io.EOF}, {state: io.EOF}, {restore: io.EOF}} {
		if err := runError(twoPeers(), func(n *sim.Network) { n.Teach("a", trainer) }); !errors.Is(err, io.EOF) {
			t.Errorf("%+v: got %v, want io.EOF", trainer, err)
		}
	}
}

func TestRunWithoutDeadlineEndsWithTheLastPeer(t *testing.T) {
	t.Parallel()
	n := fixture{graph: circulant(2, 2), law: constant}.build(t)
	n.Kill("000")
	n.Kill("001")
	n.Run(consensus.Never)
	if n.Now() != consensus.Never {
		t.Errorf("the run ended at %v", n.Now())
	}
}
