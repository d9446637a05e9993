package recipe

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/starling-ml/starling/consensus/codec"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/topology"
	"github.com/starling-ml/starling/vec"
)

// Composition is a valid set of options with its defaults filled in.
type Composition struct {
	Options  Options
	Warnings []Warning
}

// Warning is advice about a valid composition.
type Warning struct {
	ID   string // stable, such as "W003 fresh-drops-slow"
	Text string
}

// Compose fills in the defaults and refuses options that are known not to converge. The error joins all problems, and
// each names an alternative. g may be nil.
//
// A message about one option begins or ends with that option's name, by which callers locate it in a file.
func Compose(given Options, g *topology.Graph) (Composition, error) {
	o, err := Resolve(given, g)
	if err != nil {
		return Composition{}, err
	}
	return Composition{Options: o, Warnings: find(o.Recipe).warnings(given, o, g)}, nil
}

// Resolve is Compose without the warnings, which take most of its time.
func Resolve(given Options, g *topology.Graph) (Options, error) {
	given.Recipe = cmp.Or(given.Recipe, registry[0].Name)
	d := find(given.Recipe)
	if d == nil {
		var names []string
		for _, d := range registry {
			names = append(names, d.Name)
		}
		return Options{}, fmt.Errorf("recipe %q is unknown: use one of %s", given.Recipe, strings.Join(names, ", "))
	}
	o := Complete(given)
	errs := slices.Concat(checkRanges(o), conflicts(o), checkCombinations(o), checkGraph(o, g))
	if d.check != nil {
		errs = append(errs, d.check(o, g))
	}
	if err := errors.Join(errs...); err != nil {
		return Options{}, fmt.Errorf("recipe %s: %w", o.Recipe, err)
	}
	return o, nil
}

// Complete fills in the defaults without validating the options. The recipe must exist.
func Complete(o Options) Options {
	d := find(o.Recipe)
	if d.defaults != nil {
		d.defaults(&o)
	}
	if !d.adaptiveSteps {
		setDefault(&o.LocalSteps, 1)
	}
	if o.Robust != "" {
		setDefault(&o.Attackers, 1)
	}
	if o.Share == ByShards {
		setDefault(&o.Shards, 64)
		setDefault(&o.Lease, 60*protocol.Second)
	}
	if o.Codec.Kind != vec.Dense && o.Codec.Check() == nil {
		o.Codec = o.Codec.WithDefaults()
		setDefault(&o.Gamma, codec.DefaultGamma(o.Codec))
	}
	return o
}

func setDefault[T comparable](field *T, value T) { *field = cmp.Or(*field, value) }

type warnings []Warning

func (w *warnings) add(applies bool, id, format string, args ...any) {
	if applies {
		*w = append(*w, Warning{ID: id, Text: fmt.Sprintf(format, args...)})
	}
}

// warnings returns the advice for the options that a user gave, which Complete turned into o.
func (d *definition) warnings(given, o Options, g *topology.Graph) (w warnings) {
	names := d.optionNames()
	reads := func(name string) bool { return slices.Contains(names, name) }
	for _, option := range optionTable {
		w.add(option.isSet(given) && !reads(option.Name), "W001 option-unused",
			"recipe %s does not read %s", d.Name, option.Name)
	}
	maxDegree := 0
	if g != nil {
		for v := range g.N() {
			maxDegree = max(maxDegree, g.Degree(v))
		}
		w.add(!g.Connected(), "W002 parts", "the graph has parts that are not connected: they never agree")
	}
	w.add(reads("mix") && o.Mix == Fresh, "W003 fresh-drops-slow",
		"mix fresh omits neighbours without a new estimate: the model forgets data that only slow peers have, and the "+
			"consensus distance does not show it; use mix latest unless all peers have similar data")
	w.add(reads("quorum") && o.Quorum >= maxDegree && maxDegree > 0, "W006 quorum-is-all",
		"quorum %d is every neighbour (at most %d): the slowest one sets the pace", o.Quorum, maxDegree)
	w.add(o.Momentum >= 0.9, "W007 large-momentum",
		"momentum %v diverges in simulations with stragglers; use 0.5 or less", o.Momentum)
	w.add(reads("budget") && o.Budget > 0 && !o.Normalise && o.Share == "", "W009 unequal-work",
		"a budget without normalise: peers that do more local steps bias the model towards their data")
	w.add(reads("rate_cap") && o.RateCap == 1, "W010 constant-step",
		"rate_cap 1: fast peers bias the model towards their data; leave it out unless all are equally fast")
	w.add(o.Robust != "" && o.Codec.Kind != "" && oneOf(o.Codec.Kind, vec.TopK, vec.Slim, vec.Fragment),
		"W011 lag-looks-hostile", "robust %s with codec %s: unsent values make honest peers look distant, so attackers "+
			"can hide among them; use codec int8", o.Robust, o.Codec.Kind)
	if d.advise != nil {
		d.advise(o, &w)
	}
	return w
}
