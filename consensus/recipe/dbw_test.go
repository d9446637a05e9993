package recipe

import (
	"math"
	"testing"

	"github.com/starling-ml/starling/consensus/internal/policy"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/seed"
)

// The paper's gain, (eta - L eta^2/2) G2 - (L eta^2/2) V/k, at the best eta and in units of G2^2/2L.
func TestGain(t *testing.T) {
	for _, c := range []struct {
		squared, variance float64
		received          int
		want              float64
	}{
		{0, 0, 3, 1}, {4, 8, 0, 1.0 / 12}, {4, 8, 3, 1.0 / 6}, {0, 8, 7, 1},
	} {
		if got := gain(c.squared, c.variance, c.received); math.Abs(got-c.want) > 1e-12 {
			t.Errorf("gain of %+v is %v", c, got)
		}
	}
}

// As in the paper, the quorum grows with the noise. With pure noise it maximises throughput.
func TestQuorumGrowsWithNoise(t *testing.T) {
	times := []protocol.Duration{200, 400, 700, 1100, 2000}
	choose := func(squared, variance float64) int {
		return policy.BestQuorum(1000, times, func(received int) float64 { return gain(squared, variance, received) })
	}
	early, late, lost := choose(10, 1), choose(1, 2.5), choose(0, 1)
	if early != 0 || late != 2 || lost != 4 {
		t.Errorf("waits for %d, %d and %d", early, late, lost)
	}
}

// The paper's estimators, N = max(|g|^2 - V/k, 0) and V, are unbiased where gradient and noise are known.
func TestMomentsOfUpdates(t *testing.T) {
	const dimension, trials, noise = 50, 400, 0.3
	stream := seed.Stream(1, "updates")
	var squared, variance float64
	for range trials {
		var d dbw
		for range updateWindow {
			u := make([]float32, dimension)
			for i := range u {
				u[i] = float32(0.5 + noise*stream.NormFloat64())
			}
			d.updates = append(d.updates, u)
		}
		s, v := d.moments()
		squared, variance = squared+s/trials, variance+v/trials
	}
	if want := 0.25 * dimension; math.Abs(squared-want) > 0.03*want {
		t.Errorf("G2 is estimated at %.3f, it is %.3f", squared, want)
	}
	if want := noise * noise * float64(dimension); math.Abs(variance-want) > 0.03*want {
		t.Errorf("V is estimated at %.3f, it is %.3f", variance, want)
	}
}
