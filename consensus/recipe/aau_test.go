package recipe

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/consensus/internal/fixture"
	"github.com/starling-ml/starling/consensus/internal/policy"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/topology"
)

// all returns what a peer sees that reaches every member but some.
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

// The visited test of the paper stops here: on the path 0-1-2-3 the edges 0-1 and 2-3 visit everybody,
// and 1-2 visits nobody new. Counting parts, 1-2 joins two.
func TestPathSearchDoesNotStopWhenEverybodyIsVisited(t *testing.T) {
	j := &forestCover{}
	j.Init(protocol.Rewired{}, all(4))
	j.Mark(policy.Edge{0, 1})
	j.Mark(policy.Edge{2, 3})
	if j.Complete() || !j.Wants(policy.Edge{1, 2}) {
		t.Error("two parts of two are taken for the whole")
	}
	if j.Wants(policy.Edge{0, 1}) {
		t.Error("an edge within a part is wanted")
	}
	if !j.Mark(policy.Edge{1, 2}) || !j.Complete() {
		t.Error("one part is not complete")
	}
	j.Reset()
	if j.Complete() || !j.Wants(policy.Edge{0, 1}) {
		t.Error("the next cycle wants nothing")
	}
}

// The parts are those of the marked edges, in whatever order they are heard, and a cycle takes as many
// joining edges as there are others.
func TestPartsDoNotDependOnTheOrder(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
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
		news := 0
		for _, e := range rapid.Permutation(edges).Draw(r, "order") {
			if j.Mark(policy.Edge{e.U, e.V}) && reached[e.U] && reached[e.V] {
				news++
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
		if j.Complete() != whole || news != j.vertices-j.components {
			r.Fatalf("complete is %v, want %v; %d edges joined %d members to %d parts",
				j.Complete(), whole, news, j.vertices, j.components)
		}
	})
}

// An edge to a member that is not reached here is remembered for the time when it is.
func TestPathSearchRemembersWhatItCannotUse(t *testing.T) {
	j := &forestCover{}
	j.Init(protocol.Rewired{}, all(3, 2))
	if !j.Mark(policy.Edge{1, 2}) || j.Wants(policy.Edge{1, 2}) || j.Complete() {
		t.Error("an edge to a member that is gone is forgotten, wanted or counted")
	}
	j.Init(protocol.Rewired{}, nil) // this peer is no member any more
	if j.Wants(policy.Edge{0, 1}) || j.Complete() {
		t.Error("a peer that is no member wants an edge")
	}
}
