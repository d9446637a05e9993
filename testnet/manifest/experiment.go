package manifest

import (
	"slices"

	"github.com/starling-ml/starling/testnet/plan"
	"github.com/starling-ml/starling/testnet/results"
)

// Experiment is one combination of case and swept values. It consists of tuning trials, if the manifest tunes,
// followed by one reported trial per seed.
type Experiment struct {
	// Runtime is the runtime that the combination uses.
	Runtime plan.RuntimeName

	manifest    *Loaded
	combination combination
}

// Trial is one run of an experiment. It is resolved on demand, because plans can be large.
type Trial struct {
	// Tuning means that the result only serves to select a candidate and is not reported.
	Tuning bool

	experiment Experiment
	candidate  combination // values of the tuned keys
	seed       uint64
}

// Experiments returns the selected combinations.
func (l *Loaded) Experiments() []Experiment {
	var all []Experiment
	for _, c := range product(l.selectedAxes()) {
		all = append(all, Experiment{Runtime: l.with(c).Runtime, manifest: l, combination: c})
	}
	return all
}

// TuningTrials returns a trial for each candidate and tuning seed, or nil if the manifest does not tune.
func (e Experiment) TuningTrials() []Trial {
	tune := e.manifest.Tune
	if tune == nil {
		return nil
	}
	var trials []Trial
	for _, candidate := range tune.candidates() {
		for _, seed := range tune.seeds(e.manifest.Seed) {
			trials = append(trials, Trial{Tuning: true, experiment: e, candidate: candidate, seed: seed})
		}
	}
	return trials
}

// ReportedTrials returns a trial with the best candidate for each seed. Tuning must hold the results of all
// TuningTrials, in order.
func (e Experiment) ReportedTrials(tuning []results.Result) []Trial {
	var best combination
	if tune := e.manifest.Tune; tune != nil {
		candidates := tune.candidates()
		best = candidates[tune.best(candidates, slices.Collect(slices.Chunk(tuning, len(tuning)/len(candidates))))]
	}
	var trials []Trial
	for _, seed := range e.manifest.seeds() {
		trials = append(trials, Trial{experiment: e, candidate: best, seed: seed})
	}
	return trials
}

// Resolve returns the trial's plan, and the key under which its result is stored.
func (t Trial) Resolve() (p *plan.Plan, key string, err error) {
	e := t.experiment
	values := e.combination.and(t.candidate)
	applied := e.manifest.with(values)
	if p, err = applied.resolve(e.combination, t.seed); err != nil {
		return nil, "", err
	}
	if t.Tuning {
		p.Label = values.label(p.Recipe, t.seed)
		p.Stop.AtTarget = p.Stop.AtTarget || e.manifest.Tune.UntilTarget
	} else if t.candidate != nil {
		p.Tuned = t.candidate.swept()
	}
	key, err = applied.key(p)
	return p, key, err
}

// Count returns the number of runs, including tuning runs.
func (l *Loaded) Count() int {
	each := len(l.seeds())
	if l.Tune != nil {
		each += len(l.Tune.candidates()) * len(l.Tune.seeds(l.Seed))
	}
	return len(product(l.selectedAxes())) * each
}
