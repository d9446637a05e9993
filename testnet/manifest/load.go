package manifest

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet/plan"
	"github.com/starling-ml/starling/topology"
)

// Loaded is a validated manifest with the origin of each value.
type Loaded struct {
	*Manifest
	Document  *settings.Document
	graph     *topology.Graph
	sources   settings.Sources
	selection selection
	resume    string // the folder being resumed; empty for a new job
	// samePeers is true for a combination that changes nothing on which the groups and the schedule depend, so that
	// they need no second check.
	samePeers bool
	// baseInvalid is true if the manifest is valid only with a combination applied.
	baseInvalid bool
}

// Load reads a manifest and validates every combination of its cases and sweep. The error lists all problems with
// their positions. Warnings are in Document.
func Load(sources settings.Sources) (*Loaded, error) {
	sources.Version = Version
	l := decode(sources)
	l.complete()
	l.checkChoices()
	if err := l.Document.Err(); err != nil {
		// Cases and sweep may supply what the other keys need, such as the recipe that reads an option.
		if varied := decode(sources); varied.hasValidChoices() {
			return varied, varied.checkWithoutBase()
		}
		return l, err
	}
	return l, l.checkCombinations()
}

// decode reads the sources and applies only the checks of the schema.
func decode(sources settings.Sources) *Loaded {
	m := Default()
	return &Loaded{Manifest: m, Document: settings.Load(m, sources), sources: sources}
}

// hasValidChoices reports whether a decoded manifest has cases or a sweep, and no error so far.
func (l *Loaded) hasValidChoices() bool {
	l.checkChoices()
	return l.Document.Err() == nil && len(l.axes()) > 0
}

// checkCombinations returns the problems of the first invalid combination.
func (l *Loaded) checkCombinations() error {
	for _, c := range l.combinationsToCheck() {
		if err := l.with(c).Document.Err(); err != nil {
			return err
		}
	}
	return nil
}

// checkWithoutBase checks a manifest that is valid only with a combination applied. The first combination supplies its
// graph and warnings.
func (l *Loaded) checkWithoutBase() error {
	l.baseInvalid = true
	l.fillDefaults()
	first := l.with(product(l.axes())[0])
	if err := first.Document.Err(); err != nil {
		return err
	}
	l.graph = first.graph
	for _, w := range first.Document.Warnings() {
		l.Document.Warn(w.Path, w.ID, w.What, w.Hint)
	}
	return l.checkCombinations()
}

// complete finishes the decoding of one combination and records its problems in the document.
func (l *Loaded) complete() {
	l.fillDefaults()
	l.graph = l.check()
}

// fillDefaults sets the values that follow from others.
func (l *Loaded) fillDefaults() {
	m := l.Manifest
	m.Output.Dir = settings.ExpandHome(m.Output.Dir)
	l.fillScript(m)
	m.applyRedirects()
	if m.Script != nil && !l.Document.Has("runtime") {
		m.Runtime = plan.Processes
	}
	if !l.Document.Has("topology.seed") {
		m.Topology.Seed = m.Seed
	}
}

// combinationsToCheck returns every combination with the first tuning candidate, and the first combination with every
// candidate.
func (l *Loaded) combinationsToCheck() []combination {
	all := product(l.axes())
	if l.Tune == nil {
		return all
	}
	candidates := l.Tune.candidates()
	var some []combination
	for _, c := range all {
		some = append(some, c.and(candidates[0]))
	}
	for _, candidate := range candidates[1:] {
		some = append(some, all[0].and(candidate))
	}
	return some
}

// with returns the manifest with a combination applied.
func (l *Loaded) with(c combination) *Loaded {
	m, overrides := Default(), c.overrides()
	other := &Loaded{Manifest: m, Document: l.Document.With(m, overrides), sources: l.sources}
	other.samePeers = !l.baseInvalid && m.Train.Share == l.Train.Share && m.Train.Stop.Time == l.Train.Stop.Time &&
		m.Train.Options().Pooled() == l.Train.Options().Pooled() &&
		!slices.ContainsFunc(overrides, func(o settings.Override) bool { return !strings.HasPrefix(o.Path, "train") })
	other.complete()
	return other
}

// WithPeers returns the manifest with another number of peers and the same selection of runs. It fails if a group
// selects a peer beyond that number.
func (l *Loaded) WithPeers(count int) (*Loaded, error) {
	sources := l.sources
	sources.Overrides = append(slices.Clip(sources.Overrides), settings.Override{
		Origin: "another number of peers", Path: "peers.count", Value: strconv.Itoa(count),
	})
	other, err := Load(sources)
	if err != nil {
		return nil, err
	}
	other.selection = l.selection
	return other, nil
}

// Graph returns the manifest's graph, before cases and sweep are applied. If the manifest is invalid without
// them, it is the graph of the first combination.
func (l *Loaded) Graph() *topology.Graph { return l.graph }

// Effective returns the manifest as YAML, including the defaults that apply to its runtime.
func (l *Loaded) Effective() (string, error) {
	var text strings.Builder
	m, defaults := *l.Manifest, Default()
	m.Redirect = nil // a pointer, so that Write omits it even if a source sets it
	if l.mayRunScript() {
		l.clearDefaults(&m)
		l.clearDefaults(defaults)
	} else if m.Runtime != plan.VirtualTime {
		m.Peers.Defaults.Link, defaults.Peers.Defaults.Link = l.givenLink(), settings.Link{}
	}
	err := l.Document.Write(&text, &m, defaults)
	return text.String(), err
}

// Hash returns a hash of the effective manifest.
func (l *Loaded) Hash() string {
	text, err := l.Effective()
	if err != nil {
		return "" // creating the run folder reports the error
	}
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:8])
}
