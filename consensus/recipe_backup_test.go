package consensus

import (
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/consensus/internal/policy"
	"github.com/starling-ml/starling/internal/test/property"
)

// In Chen et al. 2016 (1604.00981), a round ends with the c-th fastest worker, and late work is discarded. Here c is
// a fraction of each peer's neighbours, and late skip keeps the work.

// On a clique, all peers close a round when the c-th peer finishes.
func TestBackupRoundsEndAtTheQuorum(t *testing.T) {
	for _, late := range []Late{Abort, Skip} {
		property.Check(t, func(r *rapid.T) {
			n, root := rapid.IntRange(2, 9).Draw(r, "peers"), rapid.Uint64().Draw(r, "seed")
			// Below one half, the late peers could form their own quorum.
			fraction := rapid.Float64Range(0.5, 1).Draw(r, "fraction")
			count := 1 + max(1, int(math.Ceil(fraction*float64(n-1)-1e-9))) // the peer itself finishes too
			d := thresholds{n: n, step: exponentialSteps(root), late: late}
			d.next = func(finish []Time) Time { return slices.Sorted(slices.Values(finish))[count-1] }
			d.compare(t, r, ring(n, n), Options{Recipe: "backup", Mix: Mutual, Fraction: fraction, Late: late}, root)
		})
	}
}

// With constant step times, a peer can finish just too late in every round. It must eventually wait instead of
// training.
func TestLatePeerDoesNotStarve(t *testing.T) {
	w := newNetwork(t, ring(9, 2), Options{Recipe: "backup", Fraction: 0.5}, spread)
	w.step = func(p Peer, _ uint64) Duration {
		if p == "e" {
			return 108
		}
		return 72
	}
	w.latency = func(Peer, Peer) Duration { return 24 }
	alone, longest := 0, 0
	w.check = func(p Peer, _ *Machine, _ Event, effects []Effect) {
		for _, e := range effects {
			if m, ok := e.(Mixed); ok && p == "e" {
				if alone++; len(m.Used) > 0 {
					alone = 0
				}
				longest = max(longest, alone)
			}
		}
	}
	w.run(20_000)
	if longest < 2 || longest > 2*policy.MaxMissedRounds {
		t.Errorf("peer e was left out of up to %d rounds in a row", longest)
	}
}
