package consensus

import (
	"fmt"

	"github.com/starling-ml/starling/vec"
)

// dbwRecipe is DBW (Xu, Neglia, Sebastianelli 2020, 2004.14696), per peer and without a server: wait for so many
// neighbours that the expected gain of the step, divided by the expected time, is largest. The gain of a step with k
// gradients is (eta - L eta^2/2) G2 - (L eta^2/2) V/k: little is gained by more gradients while the gradient is large
// against its noise, much near the optimum.
//
// The paper's server sees the gradients of all workers at one point. A peer sees estimates that were trained and
// mixed elsewhere, whose differences are no gradients. So G2 and V are those of its own last updates D = -eta g, in
// which eta cancels. The paper fits L to the change of the loss, for which eta must be known; here the gain is that of
// the best eta for each k, G2^2 / (2L (G2 + V/k)), whose maximum over k per unit of time depends on neither. It grows
// at most in proportion to k, so noise never justifies a wait that lowers throughput. The paper's guard, one
// more neighbour whenever the loss rises, is left out: on one peer's minibatch losses it fires at random.
var dbwRecipe = composed{
	RecipeInfo: RecipeInfo{
		Name: "dbw", Title: "as many as pay, by forecast gain and time",
		Wait: "for so many new estimates that the gain of the step divided by the expected time until then is largest",
		Mix:  "new estimates in full, older ones at an eighth or less; a late peer catches up before it publishes",
		Equation: "p = argmax 1 / ((G2 + V/(p+1)) (t + E[R_(p)])), t and R as cutoff, " +
			"G2 = max(|mean D|^2 - V/5, 0), V = var D over the last 5 updates; x += sum_j w_ij (rep_j - x)",
		Source: "DBW, 2004.14696; the estimators from own updates are ours",
		When:   "slowness is random and data are alike: few are waited for early on, more near the optimum",
		WhenNot: "slow peers' data must count equally, as for cutoff. It matches the best fixed number (2.5 s against " +
			"2.4 s, testnet/networks/dbw.yaml) but is not up to 3 times faster as in the paper: a mesh drops no late " +
			"gradient, so waiting removes little noise",
		Options: []Option{
			optSteps, optBudget, optNormalise, optFixedQuorum, optTimeout, optTimeoutFactor, optForecastWeights,
			optMomentum,
		},
	},
	build: buildDBW, defaults: defaultForecast, pieces: piecesQuorum,
}

// recent is the number of updates over which gradient and noise are estimated (D of the paper).
const recent = 5

// dbw is the rule of a peer that estimates what a step gains.
type dbw struct {
	forecast
	updates [][]float32 // the last ones, newest last
}

// apply learns from a block's update.
func (d *dbw) apply(m *Machine, done Trained) {
	d.updates = push(d.updates, vec.Difference(1, m.block.snapshot, done.Params), recent)
	d.forecast.apply(m, done)
}

// moments returns the squared length of the mean update, without the part that is noise, and the variance of one,
// summed over coordinates.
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

// gain returns the gain of a step with so many new estimates and the own one, up to a factor that does not depend on
// their number.
func gain(squared, variance float64, heard int) float64 {
	if variance == 0 {
		return 1
	}
	return 1 / (squared + variance/float64(heard+1))
}

func (d *dbw) begin(m *Machine) {
	d.value = func(*Machine, int) float64 { return 1 }
	if len(d.updates) == recent {
		squared, variance := d.moments()
		d.value = func(_ *Machine, heard int) float64 { return gain(squared, variance, heard) }
	}
	d.forecast.begin(m)
}

func (d *dbw) save(s *State) {
	for i, v := range d.updates {
		s.Vectors[updateName(i)] = v
	}
}

func (d *dbw) load(m *Machine, s State) {
	for i := range recent {
		if v := s.Vectors[updateName(i)]; len(v) == len(m.x) {
			d.updates = append(d.updates, v)
		}
	}
}

func updateName(i int) string { return fmt.Sprintf("update/%d", i) }

func buildDBW(m *Machine) {
	d := &dbw{}
	m.useForecast(d, d)
}
