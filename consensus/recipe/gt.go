package recipe

import (
	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/internal/ledger"
	"github.com/starling-ml/starling/consensus/internal/policy"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// gtRecipe is gradient tracking: VRL-SGD (Liang et al. 2019, 1912.12844) over neighbours with one local step, and K-GT
// (Liu et al. 2023, 2301.01313) with several. A correction s moves each local step towards the neighbourhood's mean:
//
//	D = K steps from x, each followed by x += s;  s += (sum_j w_ij D_j - D)/K;  x = sum_j w_ij (x_j + D_j)
//
// The corrections sum to zero. At consensus every peer takes the mean step, so skewed data cause no bias.
var gtRecipe = definition{
	RecipeInfo: RecipeInfo{
		Name: "gt", Title: "gradient tracking",
		Wait: dpsgdRecipe.Wait + "; with running_sums, never",
		Mix:  "the neighbours' estimates and updates of the round, Metropolis weights",
		Equation: "s += (sum_j w_ij D_j - D)/K, added to each of K local steps; x = sum_j w_ij (x_j + D_j); " +
			"with running_sums z += received + D - previous D, x += z",
		Source:  "VRL-SGD 1912.12844; K-GT 2301.01313; R-FAST 2307.11617; the reset when members change is this project's",
		When:    "data are skewed and blocks are long: no drift, at twice the bytes",
		WhenNot: "gradient noise exceeds the skew: the tracker adds the noise of two blocks",
	},
	reads: "local_steps running_sums timeout timeout_factor",
	traits: func(o Options) Trait {
		if o.RunningSums {
			return Covered | Conserved | Tracked | Replicas | FreeRunning
		}
		return Covered | Conserved | Tracked | Lockstep
	},
	build: func(o Options) engine.Policy {
		if o.RunningSums {
			t := &asyncGT{}
			return engine.Policy{Rule: t, Wait: policy.NoWait, Mix: policy.Latest{}, Link: t, Replace: true}
		}
		g := &gt{}
		return engine.Policy{Rule: g, Wait: policy.AllPartners, Mix: g, Link: g}
	},
}

type gt struct {
	policy.Corrected
	s, update []float32 // s and D in the equation; nil: zero
}

func (g *gt) Correction() []float32 { return g.s }

func (g *gt) Apply(m *engine.Machine, done protocol.Trained) {
	g.Corrected.Apply(m, done)
	g.update = vec.AddScaled(done.Params, -1, m.Block().Start)
}

func (g *gt) Encode(m *engine.Machine, n *engine.Neighbour) (protocol.Estimate, bool) {
	e, ok := g.Corrected.Encode(m, n)
	e.Extra = g.update
	return e, ok
}

// Mixed updates the correction. A partner that sent no update is left out of it.
func (g *gt) Mixed(m *engine.Machine, mix *engine.Mix) {
	theirs := make([][]float32, len(mix.Used))
	for i, source := range mix.Used {
		theirs[i] = m.Neighbour(source.Peer).Inbox.EstimateFrom(m.Round()).Estimate.Extra
		if theirs[i] == nil {
			theirs[i] = g.update
			g.RequestReset(m)
		}
	}
	if g.TakeReset(m) {
		g.s = nil
	} else if steps := m.Block().Done; steps != 0 {
		g.s = policy.Accumulate(g.s, 1/float32(steps), mix.Weights, g.update, theirs)
	}
}

func (g *gt) Save(m *engine.Machine, s *protocol.State) {
	g.Corrected.Save(m, s)
	s.SetVector("tracker", g.s)
	s.SetVector("moved", g.update)
}

func (g *gt) Load(m *engine.Machine, s protocol.State) {
	g.Corrected.Load(m, s)
	g.s, g.update = s.Vectors["tracker"], s.Vectors["moved"]
}

// asyncGT is gradient tracking without rounds (R-FAST, Zhu et al. 2023, 2307.11617). A peer moves by its share z of
// the sum of all updates, not by its own update D:
//
//	z += received + D - previous D;  x += z;  give w_ij z to each neighbour and keep the rest
//	x += sum_j w_ij (rep_j - x)
//
// All z and all deltas in transit sum to the latest D of all peers. A failed link or peer breaks that invariant. The
// peer that notices starts a new generation, with z = D and empty ledgers. Estimates carry the generation in Weight,
// and the highest one wins.
type asyncGT struct {
	withLedgers
	generation uint64
	z, update  []float32 // nil: zero
}

// maxGeneration is exact in a float64 and more than any run reaches.
const maxGeneration = 1 << 50

func (t *asyncGT) Apply(m *engine.Machine, done protocol.Trained) {
	update := vec.Difference(1, m.Block().Start, done.Params)
	z := vec.Plus(t.z, update)
	if t.update != nil {
		z = vec.AddScaled(z, -1, t.update)
	}
	degree, keep := m.Degree(), 1.0
	for n := range m.Live() {
		w := engine.Metropolis(degree, n.Degree)
		keep -= w
		ledgerOf(n).Give(m.Seq()+1, vec.Scaled(float32(w), z), 0)
	}
	t.z, t.update = vec.Scaled(float32(keep), z), update
	m.SetParams(vec.Plus(m.Params(), z))
}

func (t *asyncGT) Encode(m *engine.Machine, n *engine.Neighbour) (protocol.Estimate, bool) {
	e := ledgerOf(n).Attach(m.Last())
	e.Weight = float64(t.generation)
	return e, true
}

// Decode adds the neighbour's delta to z. The estimate is mixed even if the delta cannot be used.
func (t *asyncGT) Decode(m *engine.Machine, n *engine.Neighbour, e protocol.Estimate) (protocol.Estimate, string) {
	l, generation := ledgerOf(n), uint64(min(e.Weight, maxGeneration))
	e.Weight = 0
	if generation > t.generation {
		t.beginGeneration(m, generation)
	}
	if generation == t.generation && (e.Extra == nil || len(e.Extra) == len(m.Params())) {
		delta, _ := l.Take(e)
		t.z = vec.Plus(t.z, delta.Vector)
	}
	switch {
	case !e.Last:
	case l.Merged(e.Answer):
		t.beginGeneration(m, t.generation+1)
	default:
		t.z = vec.Plus(t.z, l.Close(e.Answer).Vector)
	}
	return e, ""
}

func (*asyncGT) Resolve(*engine.Machine, *engine.Neighbour, uint64, bool) {}

func (t *asyncGT) LinkDown(m *engine.Machine, _ *engine.Neighbour) {
	t.beginGeneration(m, t.generation+1)
}

func (t *asyncGT) beginGeneration(m *engine.Machine, generation uint64) {
	t.generation, t.z = generation, t.update
	for _, n := range m.Neighbours() {
		*ledgerOf(n) = ledger.Ledger{}
	}
}

// HandOver gives away z - D, because this peer's own update leaves the sum with it.
func (t *asyncGT) HandOver(m *engine.Machine) {
	if t.z == nil || t.update == nil {
		return
	}
	part := vec.Scaled(1/float32(m.Degree()), vec.AddScaled(t.z, -1, t.update))
	for n := range m.Live() {
		ledgerOf(n).Give(m.Seq()+1, part, 0)
	}
	t.z, t.update = nil, nil
}

func (t *asyncGT) Save(m *engine.Machine, s *protocol.State) {
	t.withLedgers.Save(m, s)
	s.Restart = t.generation
	s.SetVector("tracker", t.z)
	s.SetVector("moved", t.update)
}

// Load treats a link that is not up as failed, unless the peer holds no part of the sum.
func (t *asyncGT) Load(m *engine.Machine, s protocol.State) {
	t.withLedgers.Load(m, s)
	t.generation, t.z, t.update = s.Restart, s.Vectors["tracker"], s.Vectors["moved"]
	for _, n := range m.Neighbours() {
		if !n.Live && t.update != nil {
			t.LinkDown(m, n)
		}
	}
}
