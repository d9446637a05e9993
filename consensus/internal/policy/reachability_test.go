package policy

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/internal/test/property"
	"github.com/starling-ml/starling/topology"
)

// The reference computes reachability as a fixed point.
func TestComponentMatchesReference(t *testing.T) {
	property.Check(t, func(r *rapid.T) {
		n, root := rapid.IntRange(1, 9).Draw(r, "peers"), rapid.Uint64().Draw(r, "seed")
		g := topology.New(n)
		stream := seed.Stream(root, "component")
		for range n {
			if u, v := stream.IntN(n), stream.IntN(n); u != v {
				if err := g.Add(u, v, 1); err != nil {
					r.Fatal(err)
				}
			}
		}
		missing := make([]bool, n)
		for i := range missing {
			missing[i] = i > 0 && stream.IntN(4) == 0
		}
		want := make([]bool, n)
		want[0] = true
		for range n {
			for u := range n {
				for v := range n {
					if want[u] && g.Has(u, v) && !missing[v] {
						want[v] = true
					}
				}
			}
		}
		for v, in := range Component(g, 0, missing) {
			if in != want[v] {
				r.Fatalf("vertex %d: %v, want %v", v, in, want[v])
			}
		}
	})
}

func TestHorizonOnlyRises(t *testing.T) {
	h := horizon{after: make([]uint64, 2)}
	for _, c := range []struct {
		vertex int
		round  uint64
		isNew  bool
	}{{0, 0, true}, {0, 0, false}, {1, 5, true}, {1, 4, false}, {1, 6, true}, {0, ^uint64(0), false}} {
		if got := h.raise(c.vertex, c.round); got != c.isNew {
			t.Errorf("%+v: got %v", c, got)
		}
	}
	if h.newest != 7 {
		t.Errorf("newest %d", h.newest)
	}
}
