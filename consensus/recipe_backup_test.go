package consensus

import (
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/consensus/internal/policy"
)

// The paper's (Chen et al. 2016, 1604.00981): of all workers a fixed number are backups; a round ends when the
// others have finished, so it lasts as long as the c-th fastest, and what the late did is thrown away. Ours:
// there is no server, so the number is a share of each peer's neighbours, and the late may keep their work (skip).

// On a full graph everybody sees the same finishers, and theta(k) is their c-th.
func TestBackupRoundsEndWithTheLastThatIsWaitedFor(t *testing.T) {
	for _, late := range []Late{Abort, Skip} {
		rapid.Check(t, func(r *rapid.T) {
			n, root := rapid.IntRange(2, 9).Draw(r, "peers"), rapid.Uint64().Draw(r, "seed")
			// With less than a half the others are enough for a round of their own.
			fraction := rapid.Float64Range(0.5, 1).Draw(r, "fraction")
			count := 1 + max(1, int(math.Ceil(fraction*float64(n-1)-1e-9))) // the peer itself finishes too
			d := thresholds{n: n, step: drawn(root), late: late}
			d.next = func(finish []Time) Time { return slices.Sorted(slices.Values(finish))[count-1] }
			d.compare(t, r, ring(n, n), Options{Recipe: "backup", Mix: Mutual, Fraction: fraction, Late: late}, root)
		})
	}
}

// Where all steps take equally long, a peer whose blocks end a moment after the others have closed their round would
// come too late in every round. After a while it waits for the next round.
func TestNobodyIsAMomentTooLateForEver(t *testing.T) {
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
