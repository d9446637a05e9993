package consensus

// cutoffRecipe is the dynamic cutoff of Teng and Wood (1803.04209), per peer and without a server: wait for c of the
// neighbours, where c/E[T_(c)], estimates a unit of time, is largest. The paper forecasts the times with a deep
// generative model that is trained for one cluster; here they are those of each neighbour's last blocks. It drops
// what comes later; here a late update is added to a newer model and mixed when it arrives (see onTime).
var cutoffRecipe = composed{
	RecipeInfo: RecipeInfo{
		Name: "cutoff", Title: "as many as pay, by forecast times",
		Wait: "for so many new estimates that (c+1) divided by the expected time until then is largest",
		Mix:  "new estimates in full, older ones at an eighth or less; a late peer catches up before it publishes",
		Equation: "c = argmax (c+1)/(t + E[R_(c)]), t: since the block began, R_(c): c-th smallest remaining time, " +
			"given how long each neighbour has been silent; x += sum_j w_ij (rep_j - x)",
		Source: "Teng and Wood 2018, 1803.04209",
		When:   "groups of peers slow down together, so that no fixed number suits",
		WhenNot: "slow peers' data must count equally: they count by steps done, unless weights is constant. With " +
			"independent step times it only matches the best fixed cutoff",
		Options: []Option{
			optSteps, optBudget, optNormalise, optFixedQuorum, optTimeout, optTimeoutFactor, optForecastWeights,
			optMomentum,
		},
	},
	build: buildCutoff, defaults: defaultForecast, pieces: piecesQuorum,
}

func buildCutoff(m *Machine) {
	f := &forecast{value: func(_ *Machine, heard int) float64 { return float64(heard + 1) }}
	m.useForecast(f, f)
}

// useForecast sets the sockets of a recipe that forecasts.
func (m *Machine) useForecast(r rule, w wait) {
	m.replace = true
	m.rule, m.wait = r, w
	m.mix = onTime{}
	// Attackers answer first, so a robust rule must not favour early estimates or be bypassed by catchUp.
	if m.options.Weights == Constant || m.options.Robust != "" {
		m.mix = &latest{damped: m.options.Weights == InverseAge}
	}
}

func defaultForecast(o *Options) { setDefault(&o.Weights, InverseAge) }

var (
	optFixedQuorum = Option{
		optQuorum.Name, "by forecast", "a fixed number of neighbours to wait for, as a baseline", optQuorum.set,
	}
	optForecastWeights = Option{
		optReplicaWeights.Name, "inverse-age", "inverse-age: late neighbours count less; constant: all count alike",
		optReplicaWeights.set,
	}
)
