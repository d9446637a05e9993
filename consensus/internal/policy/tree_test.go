package policy

import (
	"testing"

	"github.com/starling-ml/starling/consensus/internal/fixture"
	"github.com/starling-ml/starling/topology"
)

func TestADeepTreeSpansWithItsLeaves(t *testing.T) {
	for seed := range uint64(50) {
		g := fixture.RandomGraph(seed, 9)
		if tree := DeepTree(g, func(v int) bool { return seed>>v&1 == 1 }); len(tree) != g.N()-1 {
			t.Errorf("seed %d: %v does not span %v", seed, tree, g.Edges())
		}
	}
	tree := DeepTree(fixture.Ring(5, 2), func(v int) bool { return v == 2 })
	for i, want := range []topology.Edge{{U: 0, V: 1}, {U: 0, V: 2}, {U: 1, V: 3}, {U: 3, V: 4}} {
		if tree[i].U != want.U || tree[i].V != want.V {
			t.Fatalf("the tree of a complete graph with the leaf 2 is %v", tree)
		}
	}
}
