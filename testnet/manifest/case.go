package manifest

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet/internal/naming"
)

// Case is a variant of a network, such as one slow peer or another split of the data.
type Case struct {
	// Name identifies the case in results and in --only.
	Name string `yaml:"name" jsonschema:"required"`
	// Description is free text.
	Description string `yaml:"description,omitempty"`
	// Set overrides manifest keys, as --set does. Maps are merged; other values are replaced.
	Set map[string]settings.Tree `yaml:"set,omitempty"`
}

// caseName excludes the separators that --only uses.
var caseName = regexp.MustCompile(`^[^\s,=]+$`)

// overrides returns the case's settings, parent keys first.
func (c Case) overrides() []settings.Override {
	var all []settings.Override
	for _, key := range slices.Sorted(maps.Keys(c.Set)) {
		all = append(all, settings.Override{Origin: "case " + c.Name, Path: key, Tree: c.Set[key]})
	}
	return all
}

// checkCases reports invalid or duplicate names, and settings that would have no effect.
func (l *Loaded) checkCases() {
	seen := map[string]bool{}
	for i, c := range l.Cases {
		path := "cases." + strconv.Itoa(i)
		if !caseName.MatchString(c.Name) {
			l.Document.Problem(path+".name", fmt.Sprintf("%q is not a valid case name", c.Name),
				"leave spaces, commas and equals signs out")
		}
		if seen[c.Name] {
			l.Document.Problem(path+".name", fmt.Sprintf("two cases are called %q", c.Name), "rename one")
		}
		seen[c.Name] = true
		for _, key := range slices.Sorted(maps.Keys(c.Set)) {
			l.checkVariable(path+".set."+key, key, "set by a case")
			if _, swept := l.Sweep[key]; swept {
				l.Document.Problem(path+".set."+key, key+" is swept too", "remove one of the two")
			}
		}
	}
}

// fixedKeys cannot differ between the runs of a manifest.
var fixedKeys = []string{
	"sweep", "seeds", "seed", "expect", "output", "version", "name", "cases", "tune", "quick", "redirect", naming.CaseKey,
}

// checkVariable reports a key that cannot differ between the runs of a manifest.
func (l *Loaded) checkVariable(path, key, how string) {
	first, _, _ := strings.Cut(key, ".")
	if slices.Contains(fixedKeys, first) {
		l.Document.Problem(path, fmt.Sprintf("%s cannot be %s", key, how), "seeds: 5 runs five seeds")
	}
}
