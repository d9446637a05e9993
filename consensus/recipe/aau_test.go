package recipe

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/consensus/internal/fixture"
	"github.com/starling-ml/starling/consensus/internal/policy"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/internal/test/property"
	"github.com/starling-ml/starling/topology"
)

// all returns a reachability mask of n members with the given exceptions.
func all(n int, but ...int) []bool {
	reached := make([]bool, n)
	for i := range reached {
		reached[i] = true
	}
	for _, i := range but {
		reached[i] = false
	}
	return reached
}

// The paper's rule deadlocks on the path 0-1-2-3: edges 0-1 and 2-3 visit all peers, so 1-2 has no unvisited end.
func TestPathSearchJoinsVisitedComponents(t *testing.T) {
	j := &forestCover{}
	j.Init(protocol.Rewired{}, all(4))
	j.Mark(policy.Edge{0, 1})
	j.Mark(policy.Edge{2, 3})
	if j.Complete() || !j.Wants(policy.Edge{1, 2}) {
		t.Error("two components count as connected")
	}
	if j.Wants(policy.Edge{0, 1}) {
		t.Error("an edge within a component is wanted")
	}
	if !j.Mark(policy.Edge{1, 2}) || !j.Complete() {
		t.Error("a single component does not complete the cycle")
	}
	j.Reset()
	if j.Complete() || !j.Wants(policy.Edge{0, 1}) {
		t.Error("the next cycle wants nothing")
	}
}

// The components are those of the marked edges in any order, and each new edge joins two of them.
func TestComponentsDoNotDependOnTheOrder(t *testing.T) {
	property.Check(t, func(r *rapid.T) {
		n, root := rapid.IntRange(2, 9).Draw(r, "peers"), rapid.Uint64().Draw(r, "seed")
		gone := n + 1
		if rapid.Bool().Draw(r, "one gone") {
			gone = n - 1
		}
		reached := all(n)
		if gone < n {
			reached[gone] = false
		}
		edges := fixture.RandomGraph(root, n).Edges()
		edges = edges[:seed.Stream(root, "some").IntN(len(edges)+1)]
		marked := topology.New(n)
		for _, e := range edges {
			if reached[e.U] && reached[e.V] {
				if err := marked.Add(e.U, e.V, 1); err != nil {
					r.Fatal(err)
				}
			}
		}
		j := &forestCover{}
		j.Init(protocol.Rewired{}, reached)
		joins := 0
		for _, e := range rapid.Permutation(edges).Draw(r, "order") {
			if j.Mark(policy.Edge{e.U, e.V}) && reached[e.U] && reached[e.V] {
				joins++
			}
		}
		whole := j.vertices > 1
		for u := range n {
			for v, joined := range policy.Component(marked, u, nil) {
				if v <= u || !reached[u] || !reached[v] {
					continue
				}
				if j.Wants(policy.Edge{u, v}) == joined {
					r.Fatalf("%d-%d: joined is %v", u, v, joined)
				}
				whole = whole && joined
			}
		}
		if j.Complete() != whole || joins != j.vertices-j.components {
			r.Fatalf("complete is %v, want %v; %d edges joined %d members into %d components",
				j.Complete(), whole, joins, j.vertices, j.components)
		}
	})
}

// An edge to an unreachable member is kept, because the member may become reachable.
func TestPathSearchKeepsUnreachableEdges(t *testing.T) {
	j := &forestCover{}
	j.Init(protocol.Rewired{}, all(3, 2))
	if !j.Mark(policy.Edge{1, 2}) || j.Wants(policy.Edge{1, 2}) || j.Complete() {
		t.Error("an edge to an unreachable member is forgotten, wanted or counted")
	}
	j.Init(protocol.Rewired{}, nil) // this peer is not a member
	if j.Wants(policy.Edge{0, 1}) || j.Complete() {
		t.Error("a non-member wants an edge")
	}
}
