package recipe

import (
	"fmt"

	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/internal/policy"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// dbwRecipe is DBW (Xu, Neglia, Sebastianelli 2020, 2004.14696), applied by each peer: it chooses the quorum that
// maximises the expected gain per unit of time. A step with k gradients gains (eta - L eta^2/2) G2 - (L eta^2/2) V/k,
// so more gradients matter most near the optimum, where noise dominates.
//
// The paper's server sees all gradients at one point. A peer does not, so it estimates G2 and V from its own recent
// updates. It uses the gain at the best eta, G2^2 / (2L (G2 + V/k)), whose maximiser depends on neither eta nor L.
// That gain grows at most linearly in k, so noise never justifies a wait that lowers throughput. The paper's guard,
// one more worker whenever the loss rises, is omitted: on one peer's minibatch losses it fires at random.
var dbwRecipe = definition{
	RecipeInfo: RecipeInfo{
		Name: "dbw", Title: "a quorum chosen from predicted gain and time",
		Wait: "for the number of fresh estimates that maximises the gain of the step over the expected time",
		Mix:  cutoffRecipe.Mix,
		Equation: "p = argmax 1 / ((G2 + V/(p+1)) (t + E[R_(p)])), t and R as cutoff, " +
			"G2 = max(|mean D|^2 - V/5, 0), V = var D over the last 5 updates; x += sum_j w_ij (rep_j - x)",
		Source: "DBW, 2004.14696; the estimators from local updates are this project's",
		When:   "slowness is random and all peers have similar data: the quorum grows near the optimum",
		WhenNot: "slow peers' data must count equally, as for cutoff. It matches the best fixed quorum " +
			"(testnet/networks/dbw.yaml) but is not up to 3 times faster as in the paper: a mesh drops no late " +
			"gradient, so waiting removes little noise",
		Options: cutoffRecipe.Options,
	},
	reads:    cutoffRecipe.reads,
	defaults: cutoffRecipe.defaults,
	traits:   quorumTraits,
	build: func(o Options) engine.Policy {
		f, mix := newForecast(o)
		d := &dbw{Forecast: f}
		return engine.Policy{Rule: d, Wait: d, Mix: mix, Replace: true}
	},
}

// updateWindow is the number of updates from which G2 and V are estimated (D in the paper).
const updateWindow = 5

type dbw struct {
	*policy.Forecast
	updates [][]float32 // oldest first
}

func (d *dbw) Apply(m *engine.Machine, done protocol.Trained) {
	d.updates = policy.Push(d.updates, vec.Difference(1, m.Block().Start, done.Params), updateWindow)
	d.Forecast.Apply(m, done)
}

func (d *dbw) Begin(m *engine.Machine) {
	var squared, variance float64
	if len(d.updates) == updateWindow {
		squared, variance = d.moments()
	}
	d.Value = func(fresh int) float64 { return gain(squared, variance, fresh) }
	d.Forecast.Begin(m)
}

// moments estimates the squared norm of the expected update, and the variance of an update summed over coordinates.
func (d *dbw) moments() (squared, variance float64) {
	k := float64(len(d.updates))
	for i := range d.updates[0] {
		sum, squares := 0.0, 0.0
		for _, u := range d.updates {
			x := float64(u[i])
			sum += x
			squares += float64(x * x)
		}
		mean := sum / k
		squared += float64(mean * mean)
		variance += max(0, squares-float64(sum*sum)/k) / (k - 1)
	}
	return max(0, squared-variance/k), variance
}

// gain returns the gain of a step with this peer's update and the fresh ones, up to a constant factor.
func gain(squared, variance float64, fresh int) float64 {
	if variance == 0 {
		return 1
	}
	return 1 / (squared + variance/float64(fresh+1))
}

func (d *dbw) Save(m *engine.Machine, s *protocol.State) {
	d.Forecast.Save(m, s)
	for i, v := range d.updates {
		s.SetVector(fmt.Sprint("update/", i), v)
	}
}

func (d *dbw) Load(m *engine.Machine, s protocol.State) {
	d.Forecast.Load(m, s)
	for i := range updateWindow {
		if v := s.Vectors[fmt.Sprint("update/", i)]; v != nil {
			d.updates = append(d.updates, v)
		}
	}
}
