package consensus

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/internal/test/property"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/topology"
)

// In 2306.06559, a round ends when both ends of a wanted edge have finished, and unfinished peers train on. Unlike
// the paper, the reference below wants edges that join two components, and counts all edges that finish together.

// joinNext returns the closing time theta and joins the components over all edges that finish at that time.
func joinNext(g *topology.Graph, part []int, finish []Time) Time {
	theta := Never
	for _, e := range g.Edges() {
		if part[e.U] != part[e.V] {
			theta = min(theta, max(finish[e.U], finish[e.V]))
		}
	}
	for _, e := range g.Edges() {
		if max(finish[e.U], finish[e.V]) != theta {
			continue
		}
		from, to := part[e.V], part[e.U]
		for i := range part {
			if part[i] == from {
				part[i] = to
			}
		}
	}
	for i := range part {
		if part[i] != part[0] {
			return theta
		}
	}
	for i := range part {
		part[i] = i
	}
	return theta
}

func TestPathSearchTimes(t *testing.T) {
	for _, late := range []Late{Abort, Skip} {
		property.Check(t, func(r *rapid.T) {
			n, root := rapid.IntRange(2, 9).Draw(r, "peers"), rapid.Uint64().Draw(r, "seed")
			g, part := randomGraph(root, n), make([]int, n)
			for i := range part {
				part[i] = i
			}
			d := thresholds{n: n, step: exponentialSteps(root), late: late}
			d.next = func(finish []Time) Time { return joinNext(g, part, finish) }
			d.compare(t, r, g, Options{Recipe: "aau", Late: late}, root)
		})
	}
}

// Every cycle connects all peers, so each peer is mixed within two cycles.
func TestPathSearchMixesEveryPeer(t *testing.T) {
	property.Check(t, func(r *rapid.T) {
		n, root := rapid.IntRange(3, 9).Draw(r, "peers"), rapid.Uint64().Draw(r, "seed")
		w := newNetwork(t, randomGraph(root, n), Options{Recipe: "aau"}, nil)
		w.step = jitter(root, map[Peer]float64{"b": 5})
		w.latency = func(Peer, Peer) Duration { return 1 }
		last := map[Peer]uint64{}
		w.check = func(p Peer, _ *Machine, _ Event, effects []Effect) {
			for _, e := range effects {
				mix, ok := e.(Mixed)
				if !ok || len(mix.Used) == 0 {
					continue
				}
				for _, name := range w.names {
					if mix.Round > last[name]+2*uint64(n) {
						r.Fatalf("%s was last mixed in round %d, now it is %d", name, last[name], mix.Round)
					}
				}
				last[p] = max(last[p], mix.Round)
			}
		}
		w.run(100_000)
	})
}

// Rounds are shorter than those of the threshold rule, which waits for the edges of one tree.
func TestPathSearchIsShorterThanATree(t *testing.T) {
	g := ring(6, 2)
	search, tree := roundTime(t, g, Options{Recipe: "aau"}), roundTime(t, g, Options{Recipe: "dybw"})
	if search > 0.85*tree {
		t.Errorf("a round takes %.0f by path search, %.0f by a tree", search, tree)
	}
}

// A slow peer's data are underweighted unless participation corrects for it.
func TestParticipationInPathSearch(t *testing.T) {
	testkit.Numerical(t)
	skip, _ := runSkewed(t, Options{Recipe: "aau"}, 4, 2_000_000)
	corrected, _ := runSkewed(t, Options{Recipe: "aau", Participation: true}, 4, 2_000_000)
	if skip > 0.7 {
		t.Errorf("skip: %.3f, want clearly less than 1", skip)
	}
	if corrected < 0.85 || corrected > 1.15 {
		t.Errorf("participation: %.3f, want 1", corrected)
	}
}
