package consensus

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/internal/policy"
	"github.com/starling-ml/starling/consensus/recipe"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/internal/test/property"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/topology"
)

// In 2102.06280, a round ends at theta, when both ends of an unused tree edge have finished. The paper leaves open
// what late peers do. The reference below also counts all edges that finish together.

// thresholds is a reference that computes closing times without messages.
type thresholds struct {
	n     int
	next  func(finish []Time) Time // theta, given each peer's finishing time
	step  func(p Peer, block uint64) Duration
	block []uint64
	late  Late
}

// run returns theta of the first rounds.
func (d *thresholds) run(rounds int) []Time {
	names := peerNames(d.n)
	finish := make([]Time, d.n)
	d.block = make([]uint64, d.n)
	begin := func(i int, at Time) {
		d.block[i]++
		finish[i] = at + Time(d.step(names[i], d.block[i]))
	}
	for i := range finish {
		begin(i, 0)
	}
	var all []Time
	for range rounds {
		theta := d.next(finish)
		all = append(all, theta)
		for i := range finish {
			if finish[i] <= theta || d.late == Abort {
				begin(i, theta)
			}
		}
	}
	return all
}

// useNext returns theta and marks all tree edges that finish at that time.
func useNext(tree []topology.Edge, used map[topology.Edge]bool, finish []Time) Time {
	theta := Never
	for _, e := range tree {
		if !used[e] {
			theta = min(theta, max(finish[e.U], finish[e.V]))
		}
	}
	for _, e := range tree {
		if max(finish[e.U], finish[e.V]) == theta {
			used[e] = true
		}
	}
	if len(used) == len(tree) {
		clear(used)
	}
	return theta
}

func TestThresholdTimes(t *testing.T) {
	for _, late := range []Late{Abort, Skip} {
		property.Check(t, func(r *rapid.T) {
			n, root := rapid.IntRange(2, 9).Draw(r, "peers"), rapid.Uint64().Draw(r, "seed")
			g := randomGraph(root, n)
			tree, used := policy.DeepTree(g, func(int) bool { return false }), map[topology.Edge]bool{}
			d := thresholds{n: n, step: exponentialSteps(root), late: late}
			d.next = func(finish []Time) Time { return useNext(tree, used, finish) }
			d.compare(t, r, g, Options{Recipe: "dybw", Late: late}, root)
		})
	}
}

// compare fails unless some peer closes each round at the reference time.
func (d *thresholds) compare(t *testing.T, r *rapid.T, g *topology.Graph, o Options, root uint64) {
	want := d.run(12)
	closed := map[Time]bool{}
	for _, times := range closings(t, g, o, root, want[len(want)-1]+1_000_000) {
		for _, at := range times {
			closed[at/10_000] = true
		}
	}
	for k, theta := range want {
		if !closed[theta/10_000] && !closed[(theta+5000)/10_000] {
			r.Fatalf("%s, late %s: no peer closed round %d at %d", o.Recipe, o.Late, k, theta)
		}
	}
}

// Under carry, closing times follow the recursion for t_i(k) in the paper's theorem.
func TestCarryTimes(t *testing.T) {
	property.Check(t, func(r *rapid.T) {
		n, root := rapid.IntRange(2, 8).Draw(r, "peers"), rapid.Uint64().Draw(r, "seed")
		g, step := randomGraph(root, n), exponentialSteps(root)
		tree := policy.DeepTree(g, func(int) bool { return false })
		got := closings(t, g, Options{Recipe: "dybw", Late: Carry}, root, 60_000_000)
		begun := make([]Time, n)
		used := map[topology.Edge]bool{}
		for round := range 12 {
			finish := make([]Time, n)
			for i := range finish {
				finish[i] = begun[i] + Time(step(peerNames(n)[i], uint64(round+1)))
			}
			theta := useNext(tree, used, finish)
			for i, p := range peerNames(n) {
				begun[i] = max(finish[i], theta)
				near(r, fmt.Sprintf("%s, round %d", p, round), got[p][round], begun[i])
			}
		}
	})
}

// In every cycle every tree edge is used, so the union of its rounds is connected.
func TestEveryCycleUsesTheTree(t *testing.T) {
	property.Check(t, func(r *rapid.T) {
		n, root := rapid.IntRange(3, 9).Draw(r, "peers"), rapid.Uint64().Draw(r, "seed")
		g := randomGraph(root, n)
		tree := policy.DeepTree(g, func(int) bool { return false })
		w := newNetwork(t, g, Options{Recipe: "dybw"}, nil)
		w.step = exponentialSteps(root)
		w.latency = func(Peer, Peer) Duration { return 1 }
		mixed := map[[2]Peer]uint64{}
		w.check = func(p Peer, _ *Machine, _ Event, effects []Effect) {
			for _, e := range effects {
				mix, ok := e.(Mixed)
				if !ok {
					continue
				}
				for _, s := range mix.Used {
					mixed[[2]Peer{p, s.Peer}] = mix.Round
				}
				for _, e := range tree { // an edge that was used in a cycle is used again before the next ends
					a, b := w.names[e.U], w.names[e.V]
					if last := mixed[[2]Peer{a, b}]; p == a && mix.Round > last+2*uint64(len(tree)) {
						r.Fatalf("%s-%s was last mixed in round %d, now it is %d", a, b, last, mix.Round)
					}
				}
			}
		}
		w.run(40_000_000)
	})
}

// The mean round time relative to a global barrier, for six peers with exponential step times. The expected ratios
// come from other graphs and trees, hence the tolerance.
func TestRoundTimesOfTheThresholdRule(t *testing.T) {
	testkit.Numerical(t)
	g := ring(6, 1)
	for _, e := range [][2]int{{0, 3}, {1, 4}, {2, 5}} {
		if err := g.Add(e[0], e[1], 1); err != nil {
			t.Fatal(err)
		}
	}
	full := roundTime(t, g, Options{Recipe: "barrier"})
	if want := 1e6 * (1 + 1./2 + 1./3 + 1./4 + 1./5 + 1./6); math.Abs(full/want-1) > 0.06 {
		t.Errorf("barrier: %.0f, the expected maximum of six is %.0f", full, want)
	}
	for late, want := range map[Late]float64{Abort: 0.373, Carry: 0.689, Skip: 0.378} {
		if got := roundTime(t, g, Options{Recipe: "dybw", Late: late}) / full; math.Abs(got/want-1) > 0.15 {
			t.Errorf("late %s: %.3f of a barrier, want %.3f", late, got, want)
		}
	}
	if got := roundTime(t, g, Options{Recipe: "dpsgd"}) / full; got > 0.98 || got < 0.85 {
		t.Errorf("a local barrier takes %.3f of a global one, want about .92", got)
	}
}

func roundTime(t *testing.T, g *topology.Graph, o Options) float64 {
	const rounds = 600
	w := newNetwork(t, g, o, nil)
	w.step = func(p Peer, block uint64) Duration {
		u := seed.Stream(5, "exp", string(p), fmt.Sprint(block)).Float64()
		return Duration(-1e6*math.Log(1-u)) + 1
	}
	w.latency = func(Peer, Peer) Duration { return 1 }
	w.sending = 1
	done := Time(0)
	w.check = func(_ Peer, m *Machine, _ Event, _ []Effect) {
		if m.Round() >= rounds && done == 0 {
			done = w.now
		}
	}
	for until := Time(0); done == 0; {
		until += 100_000_000
		w.run(until)
	}
	return float64(done) / rounds
}

// A checkpoint taken right after Rewired must not hold edges whose vertices refer to the old member list.
func TestCyclesOfOtherListsAreNotSaved(t *testing.T) {
	m, err := New(Config{
		Self: "b", Members: peerNames(3), Graph: ring(3, 1), Params: []float32{0},
		Options: Options{Recipe: "dybw"}, Connected: []Peer{"a", "c"},
	})
	if err != nil {
		t.Fatal(err)
	}
	m.Step(0, Wake{})
	m.Step(1, Received{From: "a", Message: Established{Round: 3, U: "a", V: "b"}})
	if used := m.State().Tree.Used; len(used) != 1 || used[0] != [2]int{0, 1} {
		t.Fatalf("used %v", used)
	}
	m.Step(2, Rewired{Epoch: 7, Members: []Peer{"b", "c"}, Graph: ring(2, 1)})
	if tree := m.State().Tree; len(tree.Used) != 0 || tree.Open != 4 {
		t.Errorf("saved edges of the old member list: %+v", tree)
	}
}

// A peer takes more steps the more edges of the tree it has, and its data count by its steps.
func TestEqualPeersTakeEqualSharesOfTheSteps(t *testing.T) {
	for _, g := range []*topology.Graph{ring(6, 2), ring(8, 4)} {
		w := newNetwork(t, g, Options{Recipe: "dybw"}, nil)
		w.step = jitter(2, nil)
		w.run(300_000)
		total := 0.0
		for _, m := range w.peers {
			total += float64(m.Steps())
		}
		for name, m := range w.peers {
			if share := float64(m.Steps()) * float64(g.N()) / total; math.Abs(share-1) > 0.1 {
				t.Errorf("%s takes %.2f times the mean steps of %d peers", name, share, g.N())
			}
		}
	}
}

// Releases before 0.6.0 use another tree.
func TestRoundsCloseBesideReleasedPeers(t *testing.T) {
	const peers = 6
	for released := range 1 << peers {
		w := newNetwork(t, ring(peers, 2), Options{Recipe: "dybw"}, nil)
		w.step = jitter(2, nil)
		w.rebuild(recipe.Complete(Options{Recipe: "dybw"}), func(name Peer, p *engine.Policy) {
			if released>>slices.Index(w.names, name)&1 == 1 {
				closer := p.Rule.(*policy.Mutual).Closer.(*policy.EdgeCloser)
				closer.Cover, closer.Released = closer.Released, nil
			}
		})
		w.run(30_000)
		for name, m := range w.peers {
			if m.Steps() < 15 {
				t.Fatalf("released peers %06b: %s has taken %d steps", released, name, m.Steps())
			}
		}
	}
}
