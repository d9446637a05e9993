package consensus

import (
	"math"
	"slices"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

// divided returns six peers under share speed, with peer a slower by factor.
func divided(t *testing.T, recipe string, factor float64) *network {
	t.Helper()
	w := newNetwork(t, ring(6, 2), Options{Recipe: recipe, Share: BySpeed}, func(_ int, c *Config) {
		c.Params = []float32{0}
	})
	w.step = func(p Peer, _ uint64) Duration {
		if p == "a" {
			return Duration(1000 * factor)
		}
		return 1000
	}
	w.learn = towards(0.02, skewedData)
	return w
}

// sharesOf returns the share of each peer's latest block.
func sharesOf(w *network) []Share {
	var all []Share
	for _, name := range w.names {
		all = append(all, w.blocks[name].train.Share)
	}
	return all
}

// With batches in proportion to speed, a round takes N / (sum of speeds), as in DBS (2007.11831).
func TestDividedWorkEqualisesBlockTimes(t *testing.T) {
	t.Parallel()
	const rounds = 500
	for _, factor := range []float64{1, 4, 10} {
		w := divided(t, "dpsgd", factor)
		w.latency = func(Peer, Peer) Duration { return 0 }
		limit := 1000 * 6 / (5 + 1/factor)
		w.run(Time(rounds * limit))
		if got := float64(w.peers["b"].Round()); got < 0.95*rounds || got > 1.01*rounds {
			t.Errorf("one %v times slower: %v rounds in the time of %v at the speed of all together", factor, got, rounds)
		}
	}
}

// An update is weighted by its batch size, so a straggler causes no bias.
func TestDividedWorkKeepsTheOptimum(t *testing.T) {
	testkit.Study(t)
	for _, recipe := range []string{"dpsgd", "quorum", "pulse", "d2", "sgp", "swift", "choco"} {
		got, _ := runSkewed(t, Options{Recipe: recipe, Share: BySpeed}, 4, 1_000_000)
		t.Logf("%s: %.3f", recipe, got)
		if math.Abs(got-1) > 0.1 {
			t.Errorf("%s: %.3f, want 1", recipe, got)
		}
	}
}

// All peers derive the same partition of the pool from the flooded speeds.
func TestPeersAgreeOnShares(t *testing.T) {
	t.Parallel()
	w := divided(t, "quorum", 3)
	w.run(300_000)
	before, reported := 0.0, w.peers["a"].State().Division.Told
	for i, s := range sharesOf(w) {
		m := w.peers[w.names[i]]
		if math.Abs(s.From-before) > 1e-12 || math.Abs(s.Batch-6*s.Size) > 1e-12 {
			t.Errorf("peer %s has %+v, and the one before ends at %v", w.names[i], s, before)
		}
		before = s.From + s.Size
		if got := m.State().Division.Told; !slices.Equal(got, reported) {
			t.Errorf("%s has the speeds %v, a has %v", w.names[i], got, reported)
		}
	}
	if math.Abs(before-1) > 1e-9 {
		t.Errorf("the last share ends at %v", before)
	}
	if s := sharesOf(w)[0]; math.Abs(s.Batch-6/(5*3+1.0)) > 0.02 {
		t.Errorf("a peer three times slower than five others does %v of the usual work", s.Batch)
	}
}

// A lasting change of speed is flooded, and jitter is not.
func TestSpeedsAreDamped(t *testing.T) {
	t.Parallel()
	w := divided(t, "dpsgd", 1)
	w.step = jitter(7, nil)
	w.run(1_000_000)
	if sent := w.sent["Speed"]; sent > 6*24*3 { // six peers, 24 links
		t.Errorf("jitter caused %d Speed messages", sent)
	}
	slower := w.step
	w.step = func(p Peer, block uint64) Duration {
		if p == "c" {
			return 5 * slower(p, block)
		}
		return slower(p, block)
	}
	w.run(1_400_000)
	if s := sharesOf(w)[2]; math.Abs(s.Batch-6/(5*5+1.0)) > 0.06 {
		t.Errorf("a peer that became five times slower does %v of the usual work", s.Batch)
	}
}
