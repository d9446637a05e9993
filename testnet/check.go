package testnet

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/internal/settings"
	"github.com/starling-ml/starling/testnet/internal/naming"
	"github.com/starling-ml/starling/topology"
)

// check reports the errors that the schema cannot express: references, limits across keys, and features that the
// runtime lacks. It returns the graph that it checked, or nil if the topology is invalid.
func (l *Loaded) check() *topology.Graph {
	if l.Document.Has("name") && strings.TrimSpace(l.Name) == "" {
		l.Document.Problem("name", "empty", "name the network; folders and reports use the name")
	}
	if l.Peers.Count < 1 {
		return nil // reported already, and everything depends on it
	}
	l.checkPeers()
	graph := l.Topology.Check(l.Document, "topology", l.Peers.Count, l.Train.Schedule)
	if graph != nil {
		l.Train.Check(l.Document, "train", graph)
	}
	if l.Train.Stop.Time == 0 {
		l.Document.Problem("train.stop.time", "missing", "say how long the network runs, as in time: 60s")
	}
	if l.UntilTarget && l.Train.Stop.Target == nil {
		l.Document.Problem("until_target", "there is no target", "set train.stop.target, or remove until_target")
	}
	l.checkBounds()
	l.checkRuntime()
	l.checkSchedule()
	return graph
}

// checkChoices checks the sections that are common to all runs: cases, sweep, tune, quick and expect.
func (l *Loaded) checkChoices() {
	l.checkCases()
	l.checkSweep()
	l.checkTune()
	l.checkRuns()
	l.checkQuick()
	for i := range l.Expect {
		l.checkExpectation(i)
	}
}

// checkPeers reports invalid groups, step time distributions and data partitions.
func (l *Loaded) checkPeers() {
	base := l.Peers.Defaults.Compute.Step.Duration
	if base == 0 {
		l.Document.Problem("peers.defaults.compute.step", "must be a time", "write it as in 40ms")
		return
	}
	l.Peers.Defaults.Compute.Check(l.Document, "peers.defaults.compute", base)
	l.Peers.Defaults.Data.Check(l.Document, "peers.defaults.data")
	l.Train.CheckPooled(l.Document, "train", "peers.defaults.data", l.Peers.Defaults.Data)
	selectors := l.newResolver(l.Seed)
	seen := map[string]bool{}
	for i, g := range l.Peers.Groups {
		path := l.groupPath(i)
		if seen[g.Name] {
			l.Document.Problem(path+".name", fmt.Sprintf("two groups are called %q", g.Name), "rename one")
		}
		seen[g.Name] = true
		members, err := selectors.resolve(g.Select)
		l.Document.Check(path+".select", err)
		selectors.groups[g.Name] = members
		peer := l.peerOf(i)
		peer.Compute.Check(l.Document, path+".compute", base)
		peer.Data.Check(l.Document, path+".data")
		l.Train.CheckPooled(l.Document, "train", path+".data", peer.Data)
		if peer.Data.Partition != l.Peers.Defaults.Data.Partition {
			l.Document.Problem(path+".data.partition", "all peers must use the same partition",
				"set it in peers.defaults.data")
		}
	}
}

// newResolver returns a selector resolver with no groups.
func (l *Loaded) newResolver(root uint64) *resolver {
	return &resolver{count: l.Peers.Count, groups: map[string][]int{}, random: seed.Stream(root, "choose")}
}

// groupPath is the path of a group in the document.
func (l *Loaded) groupPath(i int) string {
	name := l.Peers.Groups[i].Name
	if _, err := strconv.Atoi(name); err == nil || name == "" || strings.Contains(name, ".") {
		name = strconv.Itoa(i)
	}
	return "peers.groups." + name
}

// peerOf returns the defaults merged with a group's settings.
func (l *Loaded) peerOf(group int) Peer {
	peer := l.Peers.Defaults
	l.Document.Overlay(l.groupPath(group), &peer)
	return peer
}

// checkRuntime reports settings that only the virtual runtime supports.
func (l *Loaded) checkRuntime() {
	if l.Runtime == VirtualTime {
		return
	}
	paths := []string{"peers.mixing", "peers.defaults.link"}
	for i := range l.Peers.Groups {
		paths = append(paths, l.groupPath(i)+".link")
	}
	for _, path := range paths {
		if l.Document.Has(path) {
			l.Document.Problem(path, fmt.Sprintf("runtime %s has real links and real mixing", l.Runtime),
				"remove it, or use runtime: virtual")
		}
	}
}

func (l *Loaded) checkSchedule() {
	selectors := l.newResolver(l.Seed)
	for i, g := range l.Peers.Groups {
		members, err := selectors.resolve(g.Select)
		if err != nil {
			return // reported with the group
		}
		selectors.groups[l.Peers.Groups[i].Name] = members
	}
	for i := range l.Schedule {
		p := &l.Schedule[i]
		path := "schedule." + strconv.Itoa(i)
		p.check(func(key, what, hint string) { l.Document.Problem(path+"."+key, what, hint) })
		l.checkSupported(path, p.Do)
		if p.Do == Partition {
			_, err := p.partition(0, selectors)
			l.Document.Check(path+".groups", err)
		} else if p.Peers != "" {
			_, err := selectors.resolve(p.Peers)
			l.Document.Check(path+".peers", err)
		}
		if stop := l.Train.Stop.Time; stop > 0 && p.At > stop {
			l.Document.Problem(path+".at", fmt.Sprintf("%s is after the end of the run at %s", p.At, stop),
				"let the run take longer, or remove it")
		}
	}
}

// checkSupported reports a scheduled action that the runtime does not support.
func (l *Loaded) checkSupported(path string, do Deed) {
	switch {
	case l.Runtime == InProcess && (do == Pause || do == Resume):
		l.Document.Problem(path+".do", fmt.Sprintf("runtime %s cannot %s a peer", l.Runtime, do),
			"use runtime: process or virtual")
	case l.Runtime != VirtualTime && do == Partition:
		l.Document.Problem(path+".do", fmt.Sprintf("runtime %s cannot partition the network", l.Runtime),
			"use runtime: virtual")
	case l.Runtime != VirtualTime && do == Relink:
		l.Document.Problem(path+".do", fmt.Sprintf("runtime %s has real links", l.Runtime), "use runtime: virtual")
	}
}

// checkSweep reports keys that cannot be swept, invalid value lists and invalid recipe variants.
func (l *Loaded) checkSweep() {
	for _, key := range slices.Sorted(maps.Keys(l.Sweep)) {
		path := "sweep." + key
		l.checkVariable(path, key, "swept")
		l.checkValues(path, key, l.Sweep[key])
		for i, value := range l.Sweep[key] {
			if key == recipeKey && value.IsMap() {
				l.checkVariant(path+"."+strconv.Itoa(i), value)
			}
		}
	}
}

// checkValues reports an empty list, and duplicate values, whose runs would share a folder.
func (l *Loaded) checkValues(path, key string, values []settings.Tree) {
	if len(values) == 0 {
		l.Document.Problem(path, fmt.Sprintf("%s has no values", key), "list some, as in [1x, 10x]")
	}
	seen := map[string]bool{}
	for _, value := range values {
		label := sweptChoice(key, value).label
		if seen[naming.FileName(label)] {
			l.Document.Problem(path, fmt.Sprintf("%s has %s twice", key, label), "remove one")
		}
		seen[naming.FileName(label)] = true
	}
}

// checkVariant reports a variant of a recipe without a name or a recipe.
func (l *Loaded) checkVariant(path string, variant settings.Tree) {
	name, recipe := variant.Get("name"), variant.Get("recipe")
	if !name.IsScalar() || !caseName.MatchString(name.String()) {
		l.Document.Problem(path, "a variant of a recipe needs a name without spaces, commas and equals signs",
			"name it, as in {name: quorum-fresh, recipe: quorum, mix: fresh}")
	}
	if !recipe.IsScalar() {
		l.Document.Problem(path, "a variant of a recipe needs a recipe", "say which, as in recipe: quorum")
	}
}

func (l *Loaded) checkExpectation(i int) {
	e, path := l.Expect[i], "expect."+strconv.Itoa(i)
	if !strings.HasPrefix(e.metric(), "recall/") {
		l.Document.OneOf(path+".metric", e.metric(), append(Metrics(), "recall/CLASS"))
	}
	if e.AtLeast == nil && e.AtMost == nil && e.LessThan == nil {
		l.Document.Problem(path, "expects nothing", "add at_least, at_most or less_than")
	}
	if e.Recipe != "" {
		l.Document.OneOf(path+".recipe", e.Recipe, l.recipes())
	}
	for _, name := range e.baselines() {
		l.Document.OneOf(path+".of", name, l.recipes())
	}
	switch {
	case e.When != "" && !strings.Contains(e.When, "="):
		l.Document.Problem(path+".when", fmt.Sprintf("%q is not a condition", e.When), `write it as in "slow = 10x"`)
	case !applies(e, l.axes()):
		l.Document.Problem(path+".when", fmt.Sprintf("no run has %q", e.When), "name a swept key and one of its values")
	}
}

// recipes lists the names of the recipes that are run.
func (l *Loaded) recipes() []string {
	for _, a := range l.selectedAxes() {
		if a.key == recipeKey {
			return a.labels()
		}
	}
	return []string{cmp.Or(string(l.Train.Recipe), consensus.Recipes()[0].Name)}
}
