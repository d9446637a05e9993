package manifest

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet/internal/naming"
	"github.com/starling-ml/starling/testnet/results"
)

// Tune is a grid search for each combination of case and sweep. Candidates run with separate seeds, and the reported
// runs use the best candidate.
type Tune struct {
	// Keys lists the candidates for each key: {train.lr: [0.2, 0.4, 0.8]}. Every combination is tried.
	Keys map[string][]settings.Tree `yaml:"keys,omitempty"`
	// Seeds is the number of runs per candidate, with seeds from seed + 1000000. The default is 2.
	Seeds int `yaml:"seeds,omitempty" jsonschema:"minimum=0,maximum=10000"`
	// By is the objective, as a median over seeds: time_to_target (the default), loss or accuracy. Ties, including
	// targets that no candidate reached, go to the lower final loss and then to the smaller value.
	By string `yaml:"by,omitempty" jsonschema:"enum=time_to_target,enum=loss,enum=accuracy"`
	// UntilTarget ends each tuning run when it meets the target.
	UntilTarget bool `yaml:"until_target,omitempty"`
}

// tuneSeedOffset keeps tuning seeds apart from reported ones.
const tuneSeedOffset = 1_000_000

// seeds returns the seeds for tuning of a manifest whose first seed is root.
func (t *Tune) seeds(root uint64) []uint64 {
	var all []uint64
	for i := range cmp.Or(t.Seeds, 2) {
		all = append(all, root+tuneSeedOffset+uint64(i))
	}
	return all
}

// candidates are the combinations of the tuned keys.
func (t *Tune) candidates() []combination { return product(t.axes()) }

// axes are the tuned keys with their candidates.
func (t *Tune) axes() []axis {
	var axes []axis
	for _, key := range slices.Sorted(maps.Keys(t.Keys)) {
		var values []choice
		for _, value := range t.Keys[key] {
			over := settings.Override{Origin: "tune", Path: key, Tree: value}
			values = append(values, choice{key, value.String(), []settings.Override{over}})
		}
		axes = append(axes, newAxis(key, values))
	}
	return axes
}

// names joins the last segments of the tuned keys.
func (t *Tune) names() string {
	var names []string
	for _, key := range slices.Sorted(maps.Keys(t.Keys)) {
		names = append(names, naming.ShortKey(key))
	}
	return strings.Join(names, " and ")
}

// best returns the index of the best candidate, where results[i] are those of candidate i.
func (t *Tune) best(candidates []combination, runs [][]results.Result) int {
	best := 0
	for i := range candidates {
		if t.compare(candidates, runs, i, best) < 0 {
			best = i
		}
	}
	return best
}

// compare is negative when candidate i is better than candidate j.
func (t *Tune) compare(candidates []combination, runs [][]results.Result, i, j int) int {
	return cmp.Or(
		cmp.Compare(cost(runs[i], t.by()), cost(runs[j], t.by())),
		cmp.Compare(cost(runs[i], "loss"), cost(runs[j], "loss")),
		slices.CompareFunc(candidates[i], candidates[j], compareChoices),
	)
}

func (t *Tune) by() string {
	return results.Expectation{Metric: cmp.Or(t.By, "time_to_target")}.MetricName()
}

// cost returns the median of a metric, signed so that lower is better. NaN becomes +Inf.
func cost(runs []results.Result, metric string) float64 {
	all := make([]int, len(runs))
	for i := range all {
		all[i] = i
	}
	value := results.Median(runs, all, metric)
	if metric == "accuracy" {
		value = -value
	}
	if math.IsNaN(value) {
		return math.Inf(1)
	}
	return value
}

// compareChoices compares two values as numbers if possible, and otherwise as strings.
func compareChoices(a, b choice) int {
	x, errA := strconv.ParseFloat(a.label, 64)
	y, errB := strconv.ParseFloat(b.label, 64)
	if errA != nil || errB != nil {
		return cmp.Compare(a.label, b.label)
	}
	return cmp.Compare(x, y)
}

// checkTune reports keys that cannot be tuned and objectives that cannot be measured.
func (l *Loaded) checkTune() {
	t := l.Tune
	if t == nil {
		return
	}
	if len(t.Keys) == 0 {
		l.Document.Problem("tune.keys", "missing", "name what is tuned, as in {train.lr: [0.2, 0.4, 0.8]}")
	}
	for _, key := range slices.Sorted(maps.Keys(t.Keys)) {
		path := "tune.keys." + key
		l.checkVariable(path, key, "tuned")
		l.checkValues(path, key, t.Keys[key])
		if _, swept := l.Sweep[key]; swept || key == recipeKey {
			l.Document.Problem(path, key+" is compared and cannot be tuned", "sweep a key or tune it, not both")
		}
	}
	if key, ok := l.hasTarget(); !ok && (t.UntilTarget || t.by() == "time_to_target_s") {
		l.Document.Problem("tune.by", "there is no target", "set "+key+", or by: loss")
	}
	if t.UntilTarget && t.by() != "time_to_target_s" {
		l.Document.Problem("tune.until_target", fmt.Sprintf("runs that end at the target have no final %s", t.By),
			"remove it, or use by: time_to_target")
	}
}
