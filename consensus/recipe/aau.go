package recipe

import (
	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/internal/policy"
	"github.com/starling-ml/starling/consensus/protocol"
)

// aauRecipe is the path search of Xiong, Yan, Wang and Li (2306.06559). Any edge that joins two components of the used
// edges closes the round, so the currently fast peers build the spanning tree.
//
// The paper requires an edge with an unvisited end. That can deadlock: two components may grow until all peers are
// visited. Tracking components avoids this with the same messages.
var aauRecipe = definition{
	RecipeInfo: RecipeInfo{
		Name: "aau", Title: "adaptive asynchronous updates",
		Wait:     "until both ends of an edge have finished that joins two components of the edges used in this cycle",
		Mix:      dybwRecipe.Mix,
		Equation: "as dybw; a late peer's gradient is taken at the estimate from which its block began",
		Source:   "Xiong, Yan, Wang, Li 2023, 2306.06559 (MobiHoc 2024)",
		When:     "as dybw, with shorter rounds, because any edge may close one",
		WhenNot:  "updates must not be stale, or a peer with unique data is always slow (see participation)",
	},
	reads:    dybwRecipe.reads,
	defaults: dybwRecipe.defaults,
	traits:   dybwRecipe.traits,
	build: func(o Options) engine.Policy {
		return buildMutual(o, policy.Mutual{Closer: &policy.EdgeCloser{Cover: &forestCover{}}})
	},
	advise: dybwRecipe.advise,
}

// forestCover tracks the components of the used edges by union-find.
type forestCover struct {
	reachable  []bool
	parent     []int // by vertex
	vertices   int   // reachable
	components int
}

func (f *forestCover) Init(_ protocol.Rewired, reachable []bool) {
	*f = forestCover{reachable: reachable, parent: make([]int, len(reachable))}
	for _, in := range reachable {
		if in {
			f.vertices++
		}
	}
	f.Reset()
}

func (f *forestCover) Reset() {
	for vertex := range f.parent {
		f.parent[vertex] = vertex
	}
	f.components = f.vertices
}

func (f *forestCover) Wants(e policy.Edge) bool { return f.contains(e) && f.root(e[0]) != f.root(e[1]) }

// Mark also accepts edges to unreachable members, because views differ briefly.
func (f *forestCover) Mark(e policy.Edge) bool {
	if !f.Wants(e) {
		return !f.contains(e)
	}
	f.parent[f.root(e[1])] = f.root(e[0])
	f.components--
	return true
}

func (f *forestCover) Complete() bool { return f.components == 1 && f.vertices > 1 }

func (f *forestCover) contains(e policy.Edge) bool {
	return e[1] < len(f.reachable) && f.reachable[e[0]] && f.reachable[e[1]]
}

// root returns the representative of a vertex, with path halving.
func (f *forestCover) root(vertex int) int {
	for f.parent[vertex] != vertex {
		f.parent[vertex] = f.parent[f.parent[vertex]]
		vertex = f.parent[vertex]
	}
	return vertex
}
