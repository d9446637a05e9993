package manifest

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet/internal/naming"
)

// Quick selects a subset of a manifest's runs. Omitted keys select everything.
type Quick struct {
	// Cases lists the names of the cases to run.
	Cases []settings.Word `yaml:"cases,omitempty"`
	// Sweep lists the values of swept keys to run. Recipe variants are given by name.
	Sweep map[string][]settings.Word `yaml:"sweep,omitempty"`
	// Seeds is the number of seeds.
	Seeds int `yaml:"seeds,omitempty" jsonschema:"minimum=0,maximum=10000"`
	// Tune overrides keys of the tune section.
	Tune *Tune `yaml:"tune,omitempty"`
}

// selection is the subset of runs that the command line selected.
type selection struct {
	args   []string            // the selecting flags, for ResumeCommand
	labels map[string][]string // by the key of an axis; absent: all
	seed   *uint64             // the only one; nil: all
}

// Only restricts the runs to those that the terms name. A term is a case, a swept value, or key=value with any segment
// of a swept key, as in step=10x. Several values of one key are all kept. Expectations about excluded runs are
// skipped.
func (l *Loaded) Only(terms ...string) error {
	kept := map[string][]string{}
	for _, term := range terms {
		part, value, ok := strings.Cut(term, "=")
		if !ok {
			part, value = "", term
		}
		at := slices.IndexFunc(l.selectedAxes(), func(a axis) bool {
			return (part == "" || naming.KeyMatches(a.key, part)) && a.has(value)
		})
		if at < 0 {
			return fmt.Errorf("%s: no swept key has this value; swept are %s", term, l.describeAxes())
		}
		key := l.selectedAxes()[at].key
		kept[key] = append(kept[key], value)
		l.selection.args = append(l.selection.args, onlyFlag(term)...)
	}
	l.restrict(kept)
	return nil
}

// OnlySeed restricts the runs to one seed.
func (l *Loaded) OnlySeed(seed uint64) {
	l.selection.seed = &seed
	l.selection.args = append(l.selection.args, "--seed", fmt.Sprint(seed))
}

// Quickly restricts the runs to the quick section. Keys already restricted by Only are left as they are.
func (l *Loaded) Quickly() error {
	q := l.Quick
	if q == nil {
		return errors.New("the manifest has no quick section: add one, or omit --quick")
	}
	l.selection.args = append(l.selection.args, "--quick")
	kept := map[string][]string{}
	if q.Cases != nil {
		kept[naming.CaseKey] = settings.Words(q.Cases)
	}
	for key, values := range q.Sweep {
		kept[key] = settings.Words(values)
	}
	maps.Copy(kept, l.selection.labels)
	l.restrict(kept)
	l.Seeds = cmp.Or(q.Seeds, l.Seeds)
	if q.Tune != nil {
		tune := Tune{}
		if l.Tune != nil {
			tune = *l.Tune
		}
		l.Document.Overlay("quick.tune", &tune)
		l.Tune = &tune
	}
	return nil
}

func (l *Loaded) restrict(kept map[string][]string) {
	labels := maps.Clone(l.selection.labels)
	if labels == nil {
		labels = map[string][]string{}
	}
	maps.Copy(labels, kept)
	l.selection.labels = labels
}

// selectedAxes returns the axes with only the selected choices.
func (l *Loaded) selectedAxes() []axis {
	axes := l.axes()
	for i, a := range axes {
		kept, narrowed := l.selection.labels[a.key]
		if !narrowed {
			continue
		}
		axes[i] = newAxis(a.key, slices.DeleteFunc(a.values, func(c choice) bool { return !slices.Contains(kept, c.label) }))
	}
	return axes
}

// seeds returns the seeds of the reported runs.
func (l *Loaded) seeds() []uint64 {
	if l.selection.seed != nil {
		return []uint64{*l.selection.seed}
	}
	var all []uint64
	for i := range l.Seeds {
		all = append(all, l.Seed+uint64(i))
	}
	return all
}

func (l *Loaded) describeAxes() string {
	var words []string
	for _, a := range l.selectedAxes() {
		words = append(words, fmt.Sprintf("%s (%s)", a.key, strings.Join(a.labels(), ", ")))
	}
	if words == nil {
		return "none"
	}
	return strings.Join(words, ", ")
}

// checkQuick reports names that the manifest does not have.
func (l *Loaded) checkQuick() {
	q := l.Quick
	if q == nil {
		return
	}
	for _, a := range l.axes() {
		path, names := "quick.sweep."+a.key, settings.Words(q.Sweep[a.key])
		if a.key == naming.CaseKey {
			path, names = "quick.cases", settings.Words(q.Cases)
		}
		if i := slices.IndexFunc(names, func(name string) bool { return !a.has(name) }); i >= 0 {
			l.Document.OneOf(path, names[i], a.labels())
		}
	}
	for _, key := range slices.Sorted(maps.Keys(q.Sweep)) {
		if _, swept := l.Sweep[key]; !swept {
			l.Document.Problem("quick.sweep."+key, key+" is not swept", "name a key of sweep")
		}
	}
	if q.Cases != nil && l.Cases == nil {
		l.Document.Problem("quick.cases", "there are no cases", "remove it")
	}
}
