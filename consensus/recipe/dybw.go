package recipe

import (
	"cmp"
	"slices"

	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/internal/policy"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/topology"
)

// dybwRecipe is the threshold rule of Xiong, Yan, Singh and Li (2102.06280) without a sequencer. A cycle uses every
// edge of a spanning tree once, so the union of its rounds is connected.
var dybwRecipe = definition{
	RecipeInfo: RecipeInfo{
		Name: "dybw", Title: "dynamic backup workers",
		Wait:     "until both ends of a spanning-tree edge that this cycle has not used have finished",
		Mix:      "edges on which both ends agree in this round, Metropolis weights on the active edges",
		Equation: "x_i = sum over active j and i of P_ij xt_j, P_ij = 1/(1 + max(p_i, p_j))",
		Source:   "Xiong, Yan, Singh, Li 2021, 2102.06280",
		When:     "exact averaging matters, slowness is random, and every peer must be mixed within N rounds",
		WhenNot:  "a peer with unique data is always slow: its influence shrinks (see participation)",
	},
	reads:    "local_steps late static_degrees participation timeout timeout_factor",
	defaults: func(o *Options) { setDefault(&o.Late, Skip) },
	traits:   always(Agreed | Covered),
	build: func(o Options) engine.Policy {
		closer := &policy.EdgeCloser{
			Cover:    &treeCover{span: policy.DeepTree},
			Released: &treeCover{span: topology.SpanningTree},
		}
		return buildMutual(o, policy.Mutual{Closer: closer})
	},
	advise: func(o Options, w *warnings) {
		w.add(o.Late == Carry, "W005 carry-waits",
			"late carry gains nothing against a peer that is always slow: all peers wait for it once per cycle")
	},
}

func buildMutual(o Options, p policy.Mutual) engine.Policy {
	p.Late, p.StaticDegrees, p.Participation = o.Late, o.StaticDegrees, o.Participation
	return engine.Policy{Rule: &p, Wait: &p, Mix: &p}
}

// treeCover is a spanning tree of the reachable members, with slow members as leaves. All peers derive the same tree.
// A peer with many of its edges waits less than the others, so its data count more, and it delays them if it is slow.
type treeCover struct {
	span   func(g *topology.Graph, leaf func(int) bool) []topology.Edge
	edges  []policy.Edge // sorted
	used   []bool
	unused int
}

func (t *treeCover) Init(view protocol.Rewired, reachable []bool) {
	*t = treeCover{span: t.span}
	if reachable == nil {
		return
	}
	for _, e := range t.span(induced(view.Graph, reachable), func(v int) bool {
		return view.Roster.Slow()[v]
	}) {
		t.edges = append(t.edges, policy.Edge{e.U, e.V})
	}
	t.Reset()
}

// induced returns g with only the edges between the given vertices.
func induced(g *topology.Graph, in []bool) *topology.Graph {
	if !slices.Contains(in, false) {
		return g
	}
	sub := topology.New(g.N())
	for _, e := range g.Edges() {
		if in[e.U] && in[e.V] {
			if err := sub.Add(e.U, e.V, 1); err != nil {
				panic(err) // the edge came from a graph of this size
			}
		}
	}
	return sub
}

func (t *treeCover) Reset() { t.used, t.unused = make([]bool, len(t.edges)), len(t.edges) }

func (t *treeCover) find(e policy.Edge) (int, bool) {
	return slices.BinarySearchFunc(t.edges, e, func(a, b policy.Edge) int { return cmp.Or(a[0]-b[0], a[1]-b[1]) })
}

func (t *treeCover) Wants(e policy.Edge) bool {
	i, ok := t.find(e)
	return ok && !t.used[i]
}

// Mark also accepts edges outside the tree, because views differ briefly.
func (t *treeCover) Mark(e policy.Edge) bool {
	if i, ok := t.find(e); ok && !t.used[i] {
		t.used[i] = true
		t.unused--
	}
	return true
}

func (t *treeCover) Complete() bool { return t.unused == 0 && len(t.edges) > 0 }
