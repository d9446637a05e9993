package testnet

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// Expectation is a statement about the results that must hold, or the command exits with 4. The value
// is the median over seeds; with Of it is divided by the same metric of another recipe.
type Expectation struct {
	Metric string `yaml:"metric" json:"metric" jsonschema:"required"`
	// Recipe limits the statement to one recipe; empty: it must hold for each.
	Recipe string `yaml:"recipe,omitempty" json:"recipe,omitempty"`
	// Of names the recipe whose metric the value is divided by. With several names, as in "dpsgd, quorum",
	// the statement must hold against each that was run, and so against the best of them.
	Of string `yaml:"of,omitempty" json:"of,omitempty"`
	// When limits the statement to runs with one value of a swept key: "slow = 10x". The name may be
	// any part of the key.
	When     string   `yaml:"when,omitempty" json:"when,omitempty"`
	AtLeast  *float64 `yaml:"at_least,omitempty" json:"at_least,omitempty"`
	AtMost   *float64 `yaml:"at_most,omitempty" json:"at_most,omitempty"`
	LessThan *float64 `yaml:"less_than,omitempty" json:"less_than,omitempty"`
}

// metric is the name of the metric as results know it.
func (e Expectation) metric() string {
	name := strings.TrimPrefix(e.Metric, "eval/")
	if name == "time_to_target" {
		return "time_to_target_s"
	}
	return name
}

// Verdict says whether an expectation held, and for which runs it did not.
type Verdict struct {
	Expectation
	OK bool `json:"ok"`
	// Value is the median that decided; nil when it is infinite (a target never reached) or missing.
	Value *float64 `json:"value"`
	Text  string   `json:"text"`
	// Runs are the indices, in the summary, of the runs that the value came from.
	Runs []int `json:"runs"`
	// Line of the manifest; 0 if unknown.
	Line int `json:"line,omitempty"`
}

// Judge checks an expectation against all results. No matching run is a failure: a statement about
// nothing is a mistake.
func Judge(e Expectation, results []Result) Verdict {
	verdict := Verdict{Expectation: e, Text: e.String() + ": no run matches"}
	for _, g := range groups(results) {
		first := &results[g[0]]
		if e.Recipe != "" && first.Recipe != e.Recipe || !e.matches(first) {
			continue
		}
		if e.Recipe == "" && slices.Contains(e.baselines(), first.Recipe) {
			continue
		}
		verdict = e.judge(results, g)
		if !verdict.OK {
			return verdict
		}
	}
	return verdict
}

// judge checks an expectation on the runs of one recipe and one set of swept values.
func (e Expectation) judge(results []Result, group []int) Verdict {
	value := median(results, group, e.metric())
	verdict := Verdict{Expectation: e, Runs: group}
	if e.Of != "" {
		e.Of, value = e.worstRatio(results, group[0], value)
	}
	verdict.OK = e.holds(value)
	is, expected := readable(value), e.bound()+e.relation()
	if !math.IsInf(value, 0) && !math.IsNaN(value) {
		verdict.Value = &value
		is, expected = is+e.relation(), e.bound() // a bare ratio reads as seconds
	}
	verdict.Text = fmt.Sprintf("%s of %s is %s, expected %s", e.Metric, results[group[0]].label(), is, expected)
	return verdict
}

// baselines returns the names in Of.
func (e Expectation) baselines() []string {
	if e.Of == "" {
		return nil
	}
	names := strings.Split(e.Of, ",")
	for i := range names {
		names[i] = strings.TrimSpace(names[i])
	}
	return names
}

// worstRatio divides value by the median of each baseline with the swept values of run like. It returns the
// baseline and ratio with the smallest margin; the ratio is NaN if no baseline was run.
func (e Expectation) worstRatio(results []Result, like int, value float64) (baseline string, worst float64) {
	baseline, worst = e.Of, math.NaN()
	for _, name := range e.baselines() {
		runs := sibling(results, like, name)
		if runs == nil {
			continue
		}
		ratio := value / median(results, runs, e.metric())
		if math.IsNaN(ratio) {
			return name, ratio
		}
		if math.IsNaN(worst) || !e.holds(ratio) && e.holds(worst) || e.margin(ratio) < e.margin(worst) {
			baseline, worst = name, ratio
		}
	}
	return baseline, worst
}

// margin returns the distance from value to the nearest bound, negative outside the bounds.
func (e Expectation) margin(value float64) float64 {
	margin := math.Inf(1)
	if e.AtLeast != nil {
		margin = value - *e.AtLeast
	}
	for _, upper := range []*float64{e.AtMost, e.LessThan} {
		if upper != nil {
			margin = min(margin, *upper-value)
		}
	}
	return margin
}

func (e Expectation) holds(value float64) bool {
	return !math.IsNaN(value) &&
		(e.AtLeast == nil || value >= *e.AtLeast) &&
		(e.AtMost == nil || value <= *e.AtMost) &&
		(e.LessThan == nil || value < *e.LessThan)
}

// bound says what was asked: "at least 0.95", "less than 0.6".
func (e Expectation) bound() string {
	var parts []string
	for _, b := range []struct {
		word  string
		value *float64
	}{{"at least", e.AtLeast}, {"at most", e.AtMost}, {"less than", e.LessThan}} {
		if b.value != nil {
			parts = append(parts, fmt.Sprintf("%s %g", b.word, *b.value))
		}
	}
	return strings.Join(parts, " and ")
}

// relation follows a number that is a ratio: " times that of dpsgd".
func (e Expectation) relation() string {
	if e.Of == "" {
		return ""
	}
	return " times that of " + e.Of
}

// String is the expectation as one reads it.
func (e Expectation) String() string {
	text := e.Metric
	if e.Recipe != "" {
		text += " of " + e.Recipe
	}
	text += " " + e.bound() + e.relation()
	if e.When != "" {
		text += " when " + e.When
	}
	return text
}

// condition returns the parts of When.
func (e Expectation) condition() (name, value string) {
	name, value, _ = strings.Cut(e.When, "=")
	return strings.TrimSpace(name), strings.TrimSpace(value)
}

// concerns tells whether the expectation is about some runs of these axes.
func (e Expectation) concerns(axes []axis) bool {
	name, value := e.condition()
	met := e.When == ""
	for _, a := range axes {
		switch {
		case a.key != recipeKey:
			met = met || a.means(name) && a.has(value)
		case e.Recipe != "" && !a.has(e.Recipe), e.Of != "" && !slices.ContainsFunc(e.baselines(), a.has):
			return false
		}
	}
	return met
}

// matches tells whether the swept values of a run are those of When.
func (e Expectation) matches(r *Result) bool {
	if e.When == "" {
		return true
	}
	name, value := e.condition()
	for key, swept := range r.Sweep {
		if swept == value && (axis{key: key}).means(name) {
			return true
		}
	}
	return false
}

// groups returns the indices of results that differ in the seed alone, in the order of first sight.
func groups(results []Result) [][]int {
	var all [][]int
	place := map[string]int{}
	for i := range results {
		label := results[i].label()
		at, seen := place[label]
		if !seen {
			at = len(all)
			place[label] = at
			all = append(all, nil)
		}
		all[at] = append(all[at], i)
	}
	return all
}

// sibling returns the runs of another recipe with the swept values of one run.
func sibling(results []Result, like int, recipe string) []int {
	twin := results[like]
	twin.Recipe = recipe
	var group []int
	for i := range results {
		if results[i].label() == twin.label() {
			group = append(group, i)
		}
	}
	return group
}

// median returns the median of a metric over some runs; of an even number it is the mean of the middle two. It is NaN
// without any, and when one of them is.
func median(results []Result, group []int, metric string) float64 {
	var values []float64
	for _, i := range group {
		if v, ok := results[i].Metric(metric); ok {
			if math.IsNaN(v) {
				return v
			}
			values = append(values, v)
		}
	}
	if len(values) == 0 {
		return math.NaN()
	}
	slices.Sort(values)
	low, high := values[(len(values)-1)/2], values[len(values)/2]
	if low == high {
		return low
	}
	return (low + high) / 2
}

func readable(value float64) string {
	switch {
	case math.IsInf(value, 1):
		return "not reached"
	case math.IsNaN(value):
		return "unknown"
	}
	return fmt.Sprintf("%.4g", value)
}

// lastKey returns the part of a dotted key that tells most: "slow" of peers.groups.slow.compute.step
// would be ambiguous, so it is the last one.
func lastKey(key string) string {
	return key[strings.LastIndexByte(key, '.')+1:]
}

// recallClass returns the class of a recall metric: recall/7 or eval/recall/7.
func recallClass(metric string) (string, bool) {
	return strings.CutPrefix(strings.TrimPrefix(metric, "eval/"), "recall/")
}
