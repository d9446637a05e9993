package doctest

import (
	"slices"
	"strings"
	"testing"
)

// released lists the pages that each release names outside its manual and its tests: in messages, help, comments,
// deployment files and the description of the Python package. Add a list for each new release.
var released = map[string][]string{
	"0.1.0": {"ESTIMATE", "PYTORCH", "RECIPES-COMPARED", "SECURITY", "TRAINER"},
	"0.2.0": {
		"ARCHITECTURE", "BENCHMARKS", "CLUSTERS", "CONFIGURATION", "FINETUNING", "LIBRARY", "MONITORING", "PROTOCOL",
		"PYTORCH", "RECIPES", "RUNNING", "SECURITY", "TESTNETS", "TRAINER",
	},
	"0.3.0": {
		"ARCHITECTURE", "BENCHMARKS", "CLUSTERS", "CONFIGURATION", "FINETUNING", "INSTALL", "KERAS", "LIBRARY",
		"MONITORING", "PROTOCOL", "PYTHON-HOOKS", "PYTORCH", "SECURITY", "TRAINER", "WARNINGS",
		"reference/ALGORITHMS", "reference/ENDING", "reference/RECIPE-BENCHMARKS", "reference/SIMULATOR",
	},
	"0.4.0": {
		"BENCHMARKS", "CLUSTERS", "FINETUNING", "INSTALL", "LIBRARY", "MONITORING", "PYTORCH", "internals/ARCHITECTURE",
		"lab/ALGORITHMS", "lab/RECIPE-BENCHMARKS", "lab/SIMULATOR", "reference/BATCHES", "reference/CONFIGURATION",
		"reference/ENDING", "reference/PROTOCOL", "reference/PYTHON-HOOKS", "reference/SPEAKER", "reference/THREATS",
		"reference/TRAINER", "reference/WARNINGS",
	},
	"0.5.0": {
		"BENCHMARKS", "CLUSTERS", "FINETUNING", "INSTALL", "LIBRARY", "MONITORING", "PYTORCH", "internals/ARCHITECTURE",
		"lab/ALGORITHMS", "lab/RECIPE-BENCHMARKS", "lab/SIMULATOR", "reference/BATCHES", "reference/CONFIGURATION",
		"reference/ENDING", "reference/LAUNCHER", "reference/PROTOCOL", "reference/PYTHON-HOOKS", "reference/SPEAKER",
		"reference/THREATS", "reference/TRAINER", "reference/WARNINGS",
	},
}

// moved reports whether the page only links to the place that its text has now.
func (p page) moved() bool { return strings.HasPrefix(p.text, "This page has moved to ") }

// TestReleasedPagesLeadSomewhere relies on TestLinksResolve for the link of a page that has moved.
func TestReleasedPagesLeadSomewhere(t *testing.T) {
	t.Parallel()
	all, named := files(t), map[string]bool{}
	for version, names := range released {
		for _, name := range names {
			name = "docs/" + name + ".md"
			named[name] = true
			if !slices.Contains(all, name) {
				t.Errorf("release %s names %s: leave a page there that says where it has moved", version, name)
			}
		}
	}
	for _, p := range pages(t) {
		if !p.moved() {
			continue
		}
		if !named[p.path] {
			t.Errorf("no release names %s: delete it", p.path)
		}
		if len(p.targets()) != 1 {
			t.Errorf("%s must have one link, to its new place", p.path)
		}
	}
}

func TestNoLinkLeadsToAMovedPage(t *testing.T) {
	t.Parallel()
	all, moved := pages(t), movedPages(t)
	for _, p := range all {
		for _, target := range p.targets() {
			if moved[target.path] {
				t.Errorf("%s links to %s, which has moved", p.path, target.path)
			}
		}
	}
}

// movedPages returns the paths of the pages that have moved.
func movedPages(t *testing.T) map[string]bool {
	t.Helper()
	moved := map[string]bool{}
	for _, p := range pages(t) {
		if p.moved() {
			moved[p.path] = true
		}
	}
	return moved
}
