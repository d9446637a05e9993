package lifecycle_test

import (
	"testing"

	"github.com/starling-ml/starling/consensus"
)

// Peer p1 has yet to apply many sums, or a few, when p0 reaches the total. p0 then dies at any stage of the copy.
func TestTheDeathOfThePeerThatEndsFirstLosesNoStep(t *testing.T) {
	const latency = stepTime / 10
	bothRecipes(t, func(t *testing.T, recipe string) {
		for _, lag := range []float64{3, 40} {
			for hops := range consensus.Duration(6) {
				r := newSharedRun(t, recipe, 8, equal(3), forceSharing, withLatency(latency))
				r.runUntil(func() bool { return r.Machine("p0").Position() >= sharedSteps-lag })
				r.Delay("p1", 20*consensus.Second)
				r.Kill("p2")
				r.runUntil(func() bool { return r.Machine("p0").Position() == sharedSteps })
				if lag < 10 {
					r.wait(10 * consensus.Second) // p1 gives its script that long to apply the last sums
				}
				r.wait(hops*latency + latency/2)
				r.Kill("p0")
				r.finish()
				if d := r.deviationOf("p1"); d > rounding {
					t.Errorf("%v steps behind, %d hops after the end: the model of p1 deviates by %v", lag, hops, d)
				}
			}
		}
	})
}
