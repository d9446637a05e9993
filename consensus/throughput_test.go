package consensus

import (
	"math"
	"testing"
)

// With one of eight peers ten times slower, the mesh does 7.1 steps per normal step time if it does not wait for that
// peer, and 0.8 if it does.
func TestThroughputWithOneSlowPeer(t *testing.T) {
	for name, c := range map[string]struct {
		o        Options
		at       float64
		relative float64
	}{
		"dpsgd":  {Options{Recipe: "dpsgd"}, 0.8, 0.04},
		"quorum": {Options{Recipe: "quorum", Quorum: 2}, 7.1, 0.04},
		"fresh":  {Options{Recipe: "quorum", Quorum: 2, Mix: Fresh}, 7.1, 0.04},
		"pulse":  {Options{Recipe: "pulse", Quorum: 2}, 7.1, 0.04},
	} {
		w := newNetwork(t, ring(8, 2), c.o, nil)
		w.step = jitter(3, map[Peer]float64{"d": 10})
		w.mixing = func(p Peer) Duration {
			if p == "d" {
				return 200
			}
			return 20
		}
		w.latency = func(Peer, Peer) Duration { return 5 }
		w.sending = 100
		w.run(400_000)
		steps := uint64(0)
		for _, m := range w.peers {
			steps += m.Steps()
		}
		if got := float64(steps) / 400; math.Abs(got/c.at-1) > c.relative {
			t.Errorf("%s: %.3f steps a unit, want %.2f", name, got, c.at)
		}
	}
}
