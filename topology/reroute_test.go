package topology_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/topology"
)

// randomPairs returns a graph that has each edge with probability p.
func randomPairs(t *testing.T, n int, p float64, draw func() float64) *topology.Graph {
	t.Helper()
	g := topology.New(n)
	for u := range n {
		for v := u + 1; v < n; v++ {
			if draw() < p {
				mustAdd(t, g, u, v)
			}
		}
	}
	return g
}

func TestRerouteProperties(t *testing.T) {
	t.Parallel()
	for root := range uint64(500) {
		t.Run(fmt.Sprint("seed=", root), func(t *testing.T) {
			random := seed.Stream(root, "reroute")
			n := 2 + random.IntN(14)
			g := randomPairs(t, n, random.Float64(), random.Float64)
			allowed := randomPairs(t, n, random.Float64(), random.Float64)
			blocked := func(u, v int) bool {
				if u >= v {
					t.Fatalf("blocked(%d, %d) is not in ascending order", u, v)
				}
				return !allowed.Has(u, v)
			}
			before := g.Edges()
			got := topology.Reroute(g, blocked)
			if !slices.Equal(g.Edges(), before) {
				t.Fatal("the argument changed")
			}
			if !slices.ContainsFunc(before, func(e topology.Edge) bool { return blocked(e.U, e.V) }) {
				if got != g {
					t.Error("a graph without a blocked edge is not returned as it is")
				}
				return
			}
			checkInvariant(t, got)
			for _, e := range got.Edges() {
				if blocked(e.U, e.V) {
					t.Errorf("the blocked edge %v remains", e)
				}
			}
			for _, e := range before {
				if !blocked(e.U, e.V) && !got.Has(e.U, e.V) {
					t.Errorf("the allowed edge %v is lost", e)
				}
			}
			if !slices.EqualFunc(closure(got), closure(allowed), slices.Equal) {
				t.Errorf("%s has other components than the allowed graph %s", edges(got), edges(allowed))
			}
			if again := topology.Reroute(g, blocked); !slices.Equal(again.Edges(), got.Edges()) {
				t.Errorf("one call gave %s, and the next %s", edges(got), edges(again))
			}
		})
	}
}

func TestRerouteUsesAnExistingDetour(t *testing.T) {
	t.Parallel()
	g := graphOf(t, 4, [2]int{0, 1}, [2]int{0, 3}, [2]int{1, 3}, [2]int{2, 3})
	got := topology.Reroute(g, func(u, v int) bool { return u == 0 && v == 1 })
	if want := graphOf(t, 4, [2]int{0, 3}, [2]int{1, 3}, [2]int{2, 3}); edges(got) != edges(want) {
		t.Errorf("got %s, want %s", edges(got), edges(want))
	}
}
