package consensus

import (
	"math"
	"testing"

	"github.com/starling-ml/starling/consensus/recipe"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/topology"
)

// runSkewed trains on skewedData with peer a slower by factor. It returns the mean of the estimates and their largest
// spread over the second half of the run.
func runSkewed(t *testing.T, o Options, factor float64, until Time) (mean, apart float64) {
	return runSkewedWithout(t, o, factor, until, "")
}

// runSkewedWithout leaves the estimate of one peer out of the mean.
func runSkewedWithout(t *testing.T, o Options, factor float64, until Time, omitted Peer) (mean, apart float64) {
	w := newNetwork(t, acceptedGraph(o, ring(6, 2)), o, func(_ int, c *Config) { c.Params = []float32{0} })
	w.step = jitter(2, map[Peer]float64{"a": factor})
	w.learn = towards(0.02, skewedData)
	sum, count := 0.0, 0
	w.check = func(Peer, *Machine, Event, []Effect) {
		if w.now < until/2 {
			return
		}
		least, most := math.Inf(1), math.Inf(-1)
		for name, m := range w.peers {
			x := float64(m.Params()[0])
			if name != omitted {
				sum, count = sum+x, count+1
			}
			least, most = min(least, x), max(most, x)
		}
		apart = max(apart, most-least)
	}
	w.run(until)
	return sum / float64(count), apart
}

// Under late skip, a slow peer's data are underweighted unless participation corrects for it.
func TestParticipationRestoresTheOptimum(t *testing.T) {
	testkit.Study(t)
	full, _ := runSkewed(t, Options{Recipe: "dpsgd"}, 4, 3_000_000)
	skip, _ := runSkewed(t, Options{Recipe: "dybw"}, 4, 2_000_000)
	corrected, _ := runSkewed(t, Options{Recipe: "dybw", Participation: true}, 4, 2_000_000)
	if math.Abs(full-1) > 0.03 {
		t.Errorf("dpsgd: %.3f, want 1", full)
	}
	if skip > 0.7 {
		t.Errorf("skip: %.3f, want clearly less than 1", skip)
	}
	if math.Abs(corrected-1) > 0.1 {
		t.Errorf("participation: %.3f, want 1", corrected)
	}
}

// Mixing every neighbour's latest estimate keeps a slow peer's data in the model; mix fresh does not.
func TestLatestKeepsTheOptimum(t *testing.T) {
	testkit.Study(t)
	for _, o := range []Options{{Recipe: "quorum", Weights: Constant}, {Recipe: "pulse"}} {
		if got, _ := runSkewed(t, o, 4, 2_000_000); math.Abs(got-1) > 0.25 {
			t.Errorf("%s: %.3f, want 1", o.Recipe, got)
		}
	}
	if got, _ := runSkewed(t, Options{Recipe: "quorum", Mix: Fresh, Weights: Constant}, 4, 2_000_000); got > 0.7 {
		t.Errorf("fresh: %.3f, want clearly less than 1", got)
	}
}

// Quasi-global momentum reaches the same optimum sooner.
func TestMomentumSpeedsUp(t *testing.T) {
	testkit.Numerical(t)
	for _, recipe := range []string{"dpsgd", "quorum"} {
		plain, _ := runSkewed(t, Options{Recipe: recipe}, 1, 60_000)
		fast, _ := runSkewed(t, Options{Recipe: recipe, Momentum: 0.5}, 1, 60_000)
		final, _ := runSkewed(t, Options{Recipe: recipe, Momentum: 0.5}, 1, 2_000_000)
		if fast < plain+0.05 {
			t.Errorf("%s: after 60 steps %.3f with momentum, %.3f without", recipe, fast, plain)
		}
		if math.Abs(final-1) > 0.05 {
			t.Errorf("%s: ends at %.3f, want 1", recipe, final)
		}
	}
}

// biasOfRefused trains on skewedData with options that Compose refuses. It returns the distance of the mean estimate
// from the optimum, or infinity after divergence.
func biasOfRefused(t *testing.T, o Options, factor float64) float64 {
	t.Helper()
	if _, err := Compose(o, ring(6, 2)); err == nil {
		t.Errorf("%s is accepted", describe(o))
	}
	w := newNetwork(t, ring(6, 2), Options{Recipe: "dpsgd"}, func(_ int, c *Config) { c.Params = []float32{0} })
	w.rebuild(recipe.Complete(o), nil)
	w.step = jitter(2, map[Peer]float64{"a": factor})
	w.learn = towards(0.02, skewedData)
	const until = 1_500_000
	sum, count := 0.0, 0
	for at := Time(until / 2); at < until; at += 700 {
		w.run(at)
		for _, m := range w.peers {
			sum, count = sum+float64(m.Params()[0]), count+1
		}
	}
	if off := math.Abs(sum/float64(count) - 1); !math.IsNaN(off) {
		return off
	}
	return math.Inf(1)
}

// Combinations that Compose refuses or warns about do fail. The tests of recipes and robust rules cover the others.
func TestKnownBadOptionsFail(t *testing.T) {
	testkit.Study(t)
	matching := topology.ScheduleSpec{Kind: "matching"}
	// Peers in different rounds wait for different partners.
	if off := biasOfRefused(t, Options{Recipe: "quorum", Schedule: matching}, 1); off < 0.5 {
		t.Errorf("a schedule without lockstep is only %.3f off", off)
	}
	if off, _ := runSkewed(t, Options{Recipe: "dpsgd", Schedule: matching}, 1, 1_500_000); math.Abs(off-1) > 0.1 {
		t.Errorf("a schedule in lockstep settles at %.3f, want 1", off)
	}
	// Scaling updates by the batch size also scales the correction.
	if off := biasOfRefused(t, Options{Recipe: "gt", Share: BySpeed}, 4); off < 0.3 {
		t.Errorf("gt with share speed is only %.3f off", off)
	}
	// With a fixed fraction and late abort, a peer that is always slow is never mixed.
	warned := compose(t, Options{Recipe: "backup", Late: Abort})
	if got, _ := runSkewed(t, warned.Options, 4, 1_500_000); len(warned.Warnings) != 1 || got > 0.1 {
		t.Errorf("mutual without coverage settles at %.3f, want nearly 0; %v", got, warned.Warnings)
	}
	// Pairwise averaging with a constant step is biased towards fast peers.
	warned = compose(t, Options{Recipe: "adpsgd", RateCap: 1})
	if got, _ := runSkewed(t, warned.Options, 4, 1_500_000); len(warned.Warnings) != 1 || got > 0.6 {
		t.Errorf("pairs with constant steps settle at %.3f, want clearly less than 1; %v", got, warned.Warnings)
	}
}

// Replicas already count a slow peer in full. Scaling its updates as well biases the model towards its data, which is
// why Compose refuses participation with replicas.
func TestRateScalingOverReplicasOvershoots(t *testing.T) {
	settle := func(enlarged float32) float64 {
		w := newNetwork(t, ring(6, 2), Options{Recipe: "swift"}, func(_ int, c *Config) { c.Params = []float32{0} })
		w.step = jitter(2, map[Peer]float64{"a": 4})
		points := map[Peer][]float32{"a": {6}, "b": {0}, "c": {0}, "d": {0}, "e": {0}, "f": {0}}
		slow, others := towards(0.02*enlarged, points), towards(0.02, points)
		w.learn = func(p Peer, x []float32, steps int) {
			if p == "a" {
				slow(p, x, steps)
			} else {
				others(p, x, steps)
			}
		}
		w.run(1_500_000)
		return float64(w.peers["b"].Params()[0])
	}
	if plain, scaled := settle(1), settle(4); math.Abs(plain-1) > 0.15 || scaled < 2 {
		t.Errorf("%.3f without scaling, want 1; %.3f with it, want 2 or more", plain, scaled)
	}
}
