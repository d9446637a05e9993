package consensus

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/internal/policy"
	"github.com/starling-ml/starling/consensus/recipe"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/internal/test/property"
	"github.com/starling-ml/starling/internal/test/testkit"
)

// When control messages overtake estimates, weights stay symmetric and no peer deadlocks.
func TestHandshakeUnderReordering(t *testing.T) {
	testkit.Numerical(t)
	for name, o := range symmetricVariants() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			property.Check(t, func(r *rapid.T) {
				n, root := rapid.IntRange(2, 8).Draw(r, "peers"), rapid.Uint64().Draw(r, "seed")
				w := newNetwork(t, randomGraph(root, n), o, nil)
				w.step = jitter(root, map[Peer]float64{"b": rapid.Float64Range(1, 6).Draw(r, "slow")})
				w.latency = delays(root, 100)
				bulk := Duration(rapid.IntRange(0, 1500).Draw(r, "bulk"))
				w.bulk = func(Peer, Peer) Duration { return bulk }
				w.check = func(p Peer, _ *Machine, _ Event, effects []Effect) { checkMixes(r, p, effects) }
				w.run(60_000)
				w.drain(r)
				weights := w.weights()
				for key, weight := range weights {
					if back := weights[edgeRound{key.round, key.to, key.from}]; back != weight {
						r.Fatalf("round %d: %s weighs %s by %v, back %v", key.round, key.from, key.to, weight, back)
					}
				}
			})
		})
	}
}

// Without late peers, most edges are active in a round.
func TestPunctualPeersAreMixed(t *testing.T) {
	for name, o := range symmetricVariants() {
		if o.Recipe == "dybw" || o.Recipe == "aau" {
			continue // closes when two have finished, by design
		}
		w := newNetwork(t, ring(6, 1), o, nil)
		w.step = func(Peer, uint64) Duration { return 1000 }
		mixed := 0
		w.check = func(_ Peer, _ *Machine, _ Event, effects []Effect) {
			for _, e := range effects {
				if m, ok := e.(Mixed); ok {
					mixed += len(m.Used)
				}
			}
		}
		w.run(30_000)
		if all := 6 * 2 * 27; mixed < all*3/4 {
			t.Errorf("%s: %d estimates were mixed of about %d", name, mixed, all)
		}
	}
}

// A slow peer keeps its blocks under skip and loses them under abort. Under carry, dybw waits for it once per cycle.
func TestLatePolicies(t *testing.T) {
	testkit.Numerical(t)
	run := func(o Options) (fast, slow uint64, lost int) {
		w := newNetwork(t, ring(6, 1), o, nil)
		w.step = jitter(2, map[Peer]float64{"b": 6})
		w.run(300_000)
		for p := range w.peers {
			if p != "b" {
				fast += w.peers[p].Steps() / 5
			}
		}
		return fast, w.peers["b"].Steps(), w.lost
	}
	for _, recipe := range []string{"dybw", "backup"} {
		_, aborted, lost := run(Options{Recipe: recipe, Late: Abort})
		_, skipped, _ := run(Options{Recipe: recipe, Late: Skip})
		fast, carried, _ := run(Options{Recipe: recipe, Late: Carry})
		if aborted > skipped*4/5 || lost < 50 {
			t.Errorf("%s: abort finished %d blocks of %d and lost %d", recipe, aborted, skipped, lost)
		}
		if carried < 45 || skipped < 45 {
			t.Errorf("%s: carry %d and skip %d blocks, about 50 fit", recipe, carried, skipped)
		}
		if recipe == "dybw" && fast > carried*3/2 {
			t.Errorf("dybw carry: fast peers did %d blocks, the slow one %d", fast, carried)
		}
	}
}

// Under cut, a slow peer contributes partial blocks. It is mixed more often than under skip and loses no step.
func TestCutCountsPartialWork(t *testing.T) {
	testkit.Numerical(t)
	const blockSteps = 4
	run := func(recipe string, late Late) (received int, blocks []int, steps uint64) {
		w := newNetwork(t, ring(6, 1), Options{Recipe: recipe, Late: late, LocalSteps: blockSteps}, nil)
		w.step = jitter(2, map[Peer]float64{"b": 6})
		w.check = func(p Peer, _ *Machine, ev Event, _ []Effect) {
			if done, ok := ev.(Trained); ok && p == "b" {
				blocks = append(blocks, done.Steps)
				steps += uint64(done.Steps)
			}
		}
		w.run(800_000)
		for e := range w.weights() {
			if e.from == "b" {
				received++
			}
		}
		if got := w.peers["b"].Steps(); got != steps {
			t.Errorf("%s, %s: %d steps count of %d", recipe, late, got, steps)
		}
		return received, blocks, steps
	}
	for _, recipe := range []string{"dybw", "aau", "backup"} {
		skipped, _, all := run(recipe, Skip)
		received, blocks, steps := run(recipe, Cut)
		short := 0
		for _, n := range blocks {
			if n < 1 || n > blockSteps {
				t.Fatalf("%s: a block of %d steps", recipe, n)
			}
			if n < blockSteps {
				short++
			}
		}
		t.Logf("%s: mixed over %d edges in %d blocks, %d short, %d steps; skip %d edges, %d steps",
			recipe, received, len(blocks), short, steps, skipped, all)
		if 2*received < 3*skipped || 2*short < len(blocks) || steps < all*3/4 {
			t.Errorf("%s: cut mixes over %d edges, skip over %d; steps %d and %d", recipe, received, skipped, steps, all)
		}
	}
}

func TestStaticDegreesSaveMessages(t *testing.T) {
	run := func(static bool) *network {
		w := newNetwork(t, ring(6, 2), Options{Recipe: "dybw", StaticDegrees: static}, nil)
		w.step = jitter(2, nil)
		w.run(60_000)
		return w
	}
	if with, without := run(false), run(true); without.sent["Degree"] != 0 || with.sent["Degree"] < 200 {
		t.Errorf("%d degrees with, %d without", with.sent["Degree"], without.sent["Degree"])
	}
}

// After a crash, connected peers converge on one spanning tree without the crashed peer. Their views may differ
// briefly.
func TestPeersAgreeOnTheSpanningTree(t *testing.T) {
	property.Check(t, func(r *rapid.T) {
		n, root := rapid.IntRange(3, 9).Draw(r, "peers"), rapid.Uint64().Draw(r, "seed")
		w := newNetwork(t, randomGraph(root, n), Options{Recipe: "dybw"}, func(_ int, c *Config) { c.Slow = []Peer{"b"} })
		trees := map[Peer]*recordedCover{}
		w.rebuild(recipe.Complete(Options{Recipe: "dybw"}), func(name Peer, p *engine.Policy) {
			closer := p.Rule.(*policy.Mutual).Closer.(*policy.EdgeCloser)
			trees[name] = &recordedCover{Cover: closer.Cover}
			closer.Cover = trees[name]
		})
		dead := seed.Stream(root, "dead").IntN(n)
		w.run(5000)
		w.kill(w.names[dead], 10)
		wrong := "not run"
		for until := Time(30_000); wrong != "" && until < 60_000; until += 500 {
			w.run(until)
			wrong = wrongTrees(w, trees, dead)
		}
		if wrong != "" {
			r.Fatal(wrong)
		}
	})
}

// wrongTrees describes how the trees of the remaining peers differ or fail to span, or returns "".
func wrongTrees(w *network, trees map[Peer]*recordedCover, dead int) string {
	gone := make([]bool, len(w.names))
	gone[dead] = true
	parts := map[string]bool{}
	for i, p := range w.names {
		if i == dead {
			continue
		}
		edges := trees[p].edges
		part, size := policy.Component(w.graph, i, gone), 0
		for _, in := range part {
			if in {
				size++
			}
		}
		if len(edges) != size-1 {
			return fmt.Sprintf("%s: %d edges for a part of %d", p, len(edges), size)
		}
		parts[fmt.Sprint(part, edges)] = true
	}
	if len(parts) > 2 { // one dead peer cuts a ring with chords into two parts at most
		return fmt.Sprintf("trees differ: %v", parts)
	}
	return ""
}

// recordedCover records the edges that a cover wants at the start of a cycle.
type recordedCover struct {
	policy.Cover
	edges []policy.Edge
}

func (c *recordedCover) Init(view Rewired, reachable []bool) {
	c.Cover.Init(view, reachable)
	c.edges = nil
	for _, e := range view.Graph.Edges() {
		if edge := (policy.Edge{e.U, e.V}); c.Wants(edge) {
			c.edges = append(c.edges, edge)
		}
	}
}
