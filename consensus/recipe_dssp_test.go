package consensus

import (
	"fmt"
	"math"
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/consensus/recipe"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/internal/test/property"
	"github.com/starling-ml/starling/internal/test/testkit"
)

// No peer leads a neighbour by more than gap_max blocks, at any speeds and latencies, even with skipping.
func TestGapIsBounded(t *testing.T) {
	property.Check(t, func(r *rapid.T) {
		n, root := rapid.IntRange(2, 8).Draw(r, "peers"), rapid.Uint64().Draw(r, "seed")
		least := rapid.IntRange(1, 3).Draw(r, "gap min")
		o := Options{Recipe: "dssp", GapMin: least, GapMax: least + rapid.IntRange(0, 4).Draw(r, "more")}
		o.MaxSkip = rapid.IntRange(1, 10).Draw(r, "skip")
		w := newNetwork(t, randomGraph(root, n), o, nil)
		w.step = jitter(root, map[Peer]float64{
			"b": rapid.Float64Range(1, 12).Draw(r, "slow"), "c": rapid.Float64Range(1, 12).Draw(r, "slow too"),
		})
		w.latency = delays(root, rapid.IntRange(1, 3000).Draw(r, "delay"))
		w.check = func(p Peer, m *Machine, _ Event, _ []Effect) {
			for _, other := range w.neighbours(p) {
				its := w.peers[other]
				finished := int(its.Round())
				if its.engine.Waiting() {
					finished++
				}
				if ahead := int(m.Round()) - finished; ahead > o.GapMax {
					r.Fatalf("%s is %d blocks ahead of %s, gap_max is %d", p, ahead, other, o.GapMax)
				}
			}
		}
		w.run(80_000)
	})
}

// randomSlowdowns returns a network with Hop's workload: each block is six times longer with probability 1/8.
func randomSlowdowns(t *testing.T, o Options) *network {
	w := newNetwork(t, ring(8, 2), o, nil)
	usual := jitter(7, nil)
	w.step = func(p Peer, block uint64) Duration {
		took := usual(p, block)
		if seed.Stream(7, "slow", string(p), fmt.Sprint(block)).IntN(8) == 0 {
			took *= 6
		}
		return took
	}
	return w
}

// As in Hop and DSSP, a larger gap hides more transient slowness, and a dynamic gap beats a fixed gap_min.
func TestGapHidesTransientSlowness(t *testing.T) {
	testkit.Numerical(t)
	blocks := func(o Options) (done uint64) {
		w := randomSlowdowns(t, o)
		w.run(2_000_000)
		for _, m := range w.peers {
			done += m.Steps()
		}
		return done
	}
	step := blocks(Options{Recipe: "dpsgd"})
	fixed := blocks(Options{Recipe: "dssp", GapMin: 1, GapMax: 1})
	chosen := blocks(Options{Recipe: "dssp", GapMin: 1, GapMax: 4})
	wide := blocks(Options{Recipe: "dssp", GapMin: 4, GapMax: 4})
	t.Logf("lockstep %d, gap 1 %d, gap 1 to 4 %d, gap 4 %d", step, fixed, chosen, wide)
	if fixed < step*11/10 || chosen < fixed*11/10 || wide < chosen {
		t.Errorf("lockstep %d blocks, gap 1 %d, gap 1 to 4 %d, gap 4 %d", step, fixed, chosen, wide)
	}
}

func TestSlowMajoritySkips(t *testing.T) {
	w := newNetwork(t, ring(5, 2), Options{Recipe: "dssp"}, nil)
	w.step = jitter(3, map[Peer]float64{"b": 3, "c": 3, "d": 3})
	w.run(200_000)
	if steps := w.peers["a"].Steps(); steps < 180 {
		t.Errorf("a fast peer made %d of 200 steps", steps)
	}
}

// As in Hop, a bound alone slows all peers to a permanent straggler's speed, and skipping prevents that.
func TestSkippingFreesTheOthersFromAStraggler(t *testing.T) {
	blocks := func(o Options) (others, slow uint64) {
		complete := recipe.Complete(o)
		complete.MaxSkip = o.MaxSkip
		w := newNetwork(t, ring(8, 2), Options{Recipe: "swift"}, nil)
		w.rebuild(complete, nil)
		w.step = jitter(3, map[Peer]float64{"d": 4})
		w.run(1_000_000)
		return w.peers["a"].Steps(), w.peers["d"].Steps()
	}
	free, _ := blocks(Options{Recipe: "swift"})
	bound, slow := blocks(Options{Recipe: "dssp", GapMax: 8})
	skips, still := blocks(Options{Recipe: "dssp", GapMax: 8, MaxSkip: 8})
	t.Logf("never waiting %d, a bound alone %d (the slow peer %d), skipping %d (%d)", free, bound, slow, skips, still)
	if bound > slow+2*(8+1) { // a is two hops from d
		t.Errorf("a bound alone lets the others do %d blocks, the slow peer does %d", bound, slow)
	}
	if skips < free*95/100 || still < free/5 {
		t.Errorf("skipping: %d blocks, and %d of the slow peer; without any wait %d", skips, still, free)
	}
}

// A reconnected peer delays its neighbours for one of its blocks, however far behind it is.
func TestReconnectedPeerSkipsAhead(t *testing.T) {
	w := newNetwork(t, ring(5, 1), Options{Recipe: "dssp", MaxSkip: 1, GapMax: 1}, nil)
	others := w.neighbours("b")
	w.run(10_000)
	for _, n := range others {
		for _, ends := range [][2]Peer{{"b", n}, {n, "b"}} {
			w.cut[ends] = true
			w.at(w.now, ends[0], Left{Peer: ends[1]})
		}
	}
	w.step = jitter(1, map[Peer]float64{"b": 10})
	w.run(200_000)
	if a, b := w.peers["a"].Round(), w.peers["b"].Round(); a < b+100 {
		t.Fatalf("a is in round %d, b in %d: it is not behind", a, b)
	}
	w.cut = map[[2]Peer]bool{}
	w.step = jitter(1, nil)
	for _, n := range others {
		w.at(w.now, "b", Joined{Peer: n})
		w.at(w.now, n, Joined{Peer: "b"})
	}
	before := w.peers["a"].Round()
	w.run(230_000)
	if a, b := w.peers["a"].Round(), w.peers["b"].Round(); b+3 < a || a < before+15 {
		t.Errorf("30 blocks later a has gone from round %d to %d, b is in %d", before, a, b)
	}
}

func TestSkippingKeepsSlowPeersData(t *testing.T) {
	if got := settledMean(t, Options{Recipe: "dssp"}, 4); math.Abs(got-1) > 0.15 {
		t.Errorf("the average estimate settles at %.3f, the optimum is 1", got)
	}
}
