package consensus

import (
	"testing"

	"github.com/starling-ml/starling/internal/seed"
)

// As in the paper, peers wait longer near the optimum.
func TestWaitsForMoreNearTheOptimum(t *testing.T) {
	const dimension = 100
	w := newNetwork(t, ring(9, 4), Options{Recipe: "dbw"}, func(_ int, c *Config) {
		c.Params = make([]float32, dimension)
		for i := range c.Params {
			c.Params[i] = 30
		}
	})
	stream := seed.Stream(4, "noise")
	w.learn = func(_ Peer, x []float32, steps int) {
		for range steps {
			for i := range x {
				x[i] += 0.02*(0-x[i]) + float32(0.02*stream.NormFloat64())
			}
		}
	}
	w.step = func(Peer, uint64) Duration { return 300 + Duration(700*stream.ExpFloat64()) }
	var early, late, earlyCount, lateCount float64
	w.check = func(_ Peer, m *Machine, _ Event, effects []Effect) {
		for _, e := range effects {
			if mixed, ok := e.(Mixed); ok && mixed.Round > 10 && mixed.Round < 80 {
				early, earlyCount = early+float64(mixed.Waited), earlyCount+1
			} else if ok && mixed.Round > 150 {
				late, lateCount = late+float64(mixed.Waited), lateCount+1
			}
		}
	}
	w.run(900_000)
	early, late = early/earlyCount, late/lateCount
	t.Logf("waits %.0f us early, %.0f late", early, late)
	if lateCount == 0 || late <= 2*early {
		t.Errorf("waits %.0f us early on and %.0f near the optimum", early, late)
	}
}

// Updates that are pure noise, as near the optimum, do not make a peer wait for all neighbours.
func TestNoiseDoesNotStallDBW(t *testing.T) {
	w := newNetwork(t, ring(9, 4), Options{Recipe: "dbw"}, nil)
	stream := seed.Stream(4, "noise")
	w.learn = func(_ Peer, x []float32, _ int) { x[0] += float32(stream.NormFloat64()) }
	w.step = func(Peer, uint64) Duration { return 1 + Duration(1000*stream.ExpFloat64()) }
	w.run(300_000)
	if steps := w.peers["a"].Steps(); steps < 225 {
		t.Errorf("made %d of about 300 steps", steps)
	}
}
