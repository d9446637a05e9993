package consensus

import (
	"testing"

	"github.com/starling-ml/starling/topology"
	"github.com/starling-ml/starling/vec"
)

// twoSites returns equally fast peers, of which those before second are at one site. A link between the sites takes
// that many blocks for an estimate.
func twoSites(t *testing.T, g *topology.Graph, second Peer, blocks Duration) *network {
	w := newNetwork(t, g, Options{Recipe: "auto"}, spread)
	w.step = jitter(1, nil)
	w.slow = func(from, to Peer) Duration {
		if (from < second) != (to < second) {
			return 1000 * blocks
		}
		return 0
	}
	return w
}

// Both ends of a slow link move by differences that are out of date, which must not make them oscillate.
func TestPeersAtTwoSitesAgree(t *testing.T) {
	for _, c := range []struct {
		peers, reach int
		second       Peer
	}{{4, 1, "c"}, {5, 2, "c"}, {6, 2, "d"}, {8, 2, "e"}, {3, 1, "b"}} {
		for _, blocks := range []Duration{3, 6, 20} {
			w := twoSites(t, ring(c.peers, c.reach), c.second, blocks)
			apart := func() float64 { return vec.Distance(w.peers["a"].Params(), w.peers[c.second].Params()) }
			first := apart()
			w.run(Time(60_000 * blocks))
			if apart() > first/1000 {
				t.Errorf("%+v, %d blocks: the distance has gone from %g to %g", c, blocks, first, apart())
			}
		}
	}
}

func TestADistantNeighbourUndoesNoProgress(t *testing.T) {
	for _, blocks := range []Duration{3, 6, 20} {
		w := twoSites(t, ring(4, 2), "d", blocks)
		w.learn = func(_ Peer, x []float32, steps int) { x[0] += float32(steps) }
		w.run(200_000)
		before, steps := w.peers["a"].Params()[0], w.peers["a"].Steps()
		w.run(600_000)
		pace := (w.peers["a"].Params()[0] - before) / float32(w.peers["a"].Steps()-steps)
		if pace < 0.9 || pace > 1.1 {
			t.Errorf("%d blocks: the model advances by %.2f steps in a step", blocks, pace)
		}
	}
}

// Option Compress is no part of the handshake, so a small model's peers may differ in it.
func TestPeersWithAndWithoutCompressAgree(t *testing.T) {
	w := newNetwork(t, ring(3, 1), Options{}, func(i int, c *Config) {
		spread(i, c)
		c.Options.Compress = i == 0
	})
	encoded := map[Peer]bool{}
	w.check = func(p Peer, _ *Machine, _ Event, effects []Effect) {
		for _, e := range effects {
			if send, ok := e.(Send); ok {
				encoded[p] = encoded[p] || send.Message.(Estimate).Frame != nil
			}
		}
	}
	w.run(30_000)
	if d := vec.Distance(w.peers["a"].Params(), w.peers["c"].Params()); d > 1e-4 || !encoded["a"] || encoded["b"] {
		t.Errorf("the peers are %g apart, and these encode: %v", d, encoded)
	}
}
