package recipe

import (
	"math"

	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/internal/policy"
	"github.com/starling-ml/starling/consensus/protocol"
)

// weightedRecipe minimises the loss over the samples of all peers. Its rounds are synchronous, because the weight of a
// peer would otherwise depend on its speed and on its links.
var weightedRecipe = definition{
	RecipeInfo: RecipeInfo{
		Name: "weighted", Title: "every sample counts equally",
		Wait: dpsgdRecipe.Wait + "; a slow peer with a share p of the samples takes as few as p H of the H local steps",
		Mix:  "the neighbours' estimates of the round, by their numbers of samples",
		Equation: "x_i = sum_j w_ij (x_j + (H/H_j) D_j), w_ij = n_j / max(N_i, N_j), " +
			"N_i the samples of i and its neighbours",
		Source:  "this project; FedAvg 1602.05629, FedNova 2007.07481",
		When:    "peers hold different amounts of their own data; auto selects it under train.balance",
		WhenNot: "peers have similar data: auto does not wait for slow peers",
	},
	reads:    "local_steps",
	defaults: func(o *Options) { setDefault(&o.LocalSteps, weightedSteps) },
	traits:   always(Covered | Lockstep),
	constraint: constraint{
		"recipe weighted", Scheduled, "a schedule has its own weights; use recipe dpsgd, or no schedule",
	},
	build: func(o Options) engine.Policy {
		w := weighted{pooled: o.Share != ""}
		return engine.Policy{Rule: w, Wait: policy.AllPartners, Mix: w, SteadyStep: true}
	},
}

const (
	// weightedSteps is the default length of a round. It spares seven of eight round trips.
	weightedSteps = 8
	// roundSlack is the time by which a block may exceed that of the fastest peer. Shorter differences are noise.
	roundSlack = 2 * protocol.Second / 1000
	// maxExcess bounds by how much enlarged updates lengthen the step of a mix. See stableScale.
	maxExcess = 1 - 1.0/maxGain
)

// Weigh returns the options for peers that count by their samples, and whether the recipe can do that. Recipe auto
// becomes weighted. A robust rule gives no peer more weight for what it claims, and pooled data need no weights.
func Weigh(o Options) (Options, bool) {
	switch {
	case o.Robust != "" || o.Share != "":
		return o, false
	case o.Fragmented():
		return o, o.Weights != Constant
	case !oneOf(o.Recipe, autoRecipe.Name, weightedRecipe.Name):
		return o, false
	}
	selected := o
	selected.Recipe = weightedRecipe.Name
	if _, err := Resolve(selected, nil); err != nil {
		return o, false
	}
	return selected, true
}

// RoundSteps returns the steps that every block counts for, or 0 if each counts for its own. The options must have
// their defaults.
func (o Options) RoundSteps() int {
	if o.Recipe != weightedRecipe.Name {
		return 0
	}
	return o.LocalSteps
}

type weighted struct {
	policy.Lockstep
	pooled bool // option share already gives a slow peer less work
}

// nearbySamples returns the samples of this peer and its live neighbours.
func nearbySamples(m *engine.Machine) float64 {
	sum := m.Samples().Of(m.Self())
	for n := range m.Live() {
		sum += m.Samples().Of(n.Name)
	}
	return sum
}

// edgeWeight returns the weight of an estimate of n. It uses the sums that both ends have published, so n_i w_ij equals
// n_j w_ji and a mix keeps the weighted mean. With equal samples the weights are those of Metropolis, and in a full
// graph one mix gives the exact mean.
func edgeWeight(m *engine.Machine, n *engine.Neighbour, own float64, e *protocol.Estimate) float64 {
	return m.Samples().Of(n.Name) / max(own, e.Weight)
}

// Steps shortens the block of a slow peer, and Apply enlarges its update in return.
func (w weighted) Steps(m *engine.Machine) int {
	full, own := float64(m.Settings().LocalSteps), m.Timing().Step
	if own == 0 || w.pooled {
		return int(full)
	}
	fastest := own
	for n := range m.Live() {
		fastest = engine.Shorter(fastest, n.StepTime)
	}
	round := float64(health.SlowRatio*float64(fastest)*full) + float64(roundSlack)
	limit := stableScale(m, func(step protocol.Duration) float64 { return full * float64(step) / round })
	return int(min(max(round/float64(own), math.Ceil(full/limit)), full))
}

// stableScale returns the largest factor on this peer's update. wanted returns the factor with which a peer of some
// step time would delay no round. A block may already reach its peer's optimum, so a mix diverges once the factors of
// its updates, summed by their weights, exceed 2.
func stableScale(m *engine.Machine, wanted func(protocol.Duration) float64) float64 {
	excessOf := func(step protocol.Duration, weight float64) float64 {
		return min(float64(weight*(min(max(wanted(step), 1), maxGain)-1)), 1-weight)
	}
	nearby, self, others := nearbySamples(m), 1.0, 0.0
	for n := range m.Live() {
		weight := edgeWeight(m, n, nearby, &n.Replica)
		self, others = self-weight, others+excessOf(n.StepTime, weight)
	}
	self = max(self, m.Samples().Of(m.Self())/nearby) // in spite of rounding
	limit := min(1/self, maxGain)
	if own := excessOf(m.Timing().Step, self); own+others > maxExcess {
		limit = min(limit, 1+own*maxExcess/(own+others)/self)
	}
	return limit
}

func (weighted) Apply(m *engine.Machine, done protocol.Trained) {
	policy.CatchUp(m)
	scale := float32(m.Settings().LocalSteps) / float32(m.Block().Requested)
	if m.Degree() == 0 {
		scale = 1
	}
	m.Advance(done, scale)
}

func (weighted) Annotate(m *engine.Machine, e *protocol.Estimate) { e.Weight = nearbySamples(m) }

func (weighted) Gather(m *engine.Machine, mix *engine.Mix) {
	own := max(m.Last().Weight, nearbySamples(m))
	for n := range m.Live() {
		if e := n.Inbox.EstimateFrom(m.Round()); e == nil {
			mix.Miss(n)
		} else {
			mix.Add(n, e.Estimate, e.Arrived, edgeWeight(m, n, own, e.Estimate))
		}
	}
}
