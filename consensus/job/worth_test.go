package job

import (
	"math"
	"testing"

	"github.com/starling-ml/starling/consensus/fragment"
)

func TestTheShareOfTurnsConvergesToTheShortestRun(t *testing.T) {
	for _, peers := range []float64{2, 4, 16} {
		for _, cost := range []float64{0.01, 0.1, 0.6, 2} { // of an exchange, in steps
			gain := func(share float64) float64 { return GainAt(peers, 2*cost/share, 0.14, 0.5) }
			duration := func(share float64) float64 { return (1 + share) / gain(share) }
			shortest := math.Inf(1)
			for percent := 1.0; percent <= 100; percent++ {
				shortest = min(shortest, duration(percent/100))
			}
			share := fragment.PauseShare
			for range 100 {
				share += (fragment.BestShare(gain(2*share)/gain(share)-1) - share) / mixWindow
			}
			if excess := duration(share) / shortest; excess > 1.015 {
				t.Errorf("%v peers at a cost of %v: a share of %.3f takes %.3f of the least time", peers, cost, share, excess)
			}
		}
	}
}
