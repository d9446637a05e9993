package manifest

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet/internal/naming"
)

const recipeKey = "train.recipe"

// axis is one dimension of a sweep: the case, the recipe, or another swept key.
type axis struct {
	key    string
	values []choice
	known  map[string]bool // the labels of values
}

// choice is one value of an axis.
type choice struct {
	key   string
	label string // its name in results, conditions and --only
	set   []settings.Override
}

// combination is one choice of every axis.
type combination []choice

// axes returns the manifest's axes in a fixed order: the case, the recipe, then other keys.
func (m *Manifest) axes() []axis {
	var all []axis
	if len(m.Cases) > 0 {
		var cases []choice
		for _, c := range m.Cases {
			cases = append(cases, choice{naming.CaseKey, c.Name, c.overrides()})
		}
		all = append(all, newAxis(naming.CaseKey, cases))
	}
	keys := slices.Sorted(maps.Keys(m.Sweep))
	if at := slices.Index(keys, recipeKey); at > 0 {
		keys = slices.Insert(slices.Delete(keys, at, at+1), 0, recipeKey)
	}
	for _, key := range keys {
		var swept []choice
		for _, value := range m.Sweep[key] {
			swept = append(swept, sweptChoice(key, value))
		}
		all = append(all, newAxis(key, swept))
	}
	return all
}

// sweptChoice returns the choice for one value of a swept key. A recipe may be a map, which defines a named variant.
func sweptChoice(key string, value settings.Tree) choice {
	c := choice{key: key, label: value.String()}
	over := settings.Override{Origin: "sweep", Path: key, Tree: value}
	if key == recipeKey && value.IsMap() {
		c.label = value.Get("name").String()
		over.Path, over.Tree = "train", value.Without("name")
	}
	c.set = []settings.Override{over}
	return c
}

// labels lists the choices by their names.
func (a axis) labels() []string {
	var all []string
	for _, v := range a.values {
		all = append(all, v.label)
	}
	return all
}

// has reports whether the axis has a choice with this label.
func (a axis) has(label string) bool { return a.known[label] }

// newAxis returns the axis with these choices.
func newAxis(key string, values []choice) axis {
	a := axis{key: key, values: values, known: map[string]bool{}}
	for _, v := range values {
		a.known[v.label] = true
	}
	return a
}

// product returns the combinations of some axes; the last axis changes fastest. Without axes there is
// one empty combination.
func product(axes []axis) []combination {
	all := []combination{nil}
	for _, a := range axes {
		var longer []combination
		for _, c := range all {
			for _, value := range a.values {
				longer = append(longer, append(c, value))
				c = slices.Clip(c) // only the first choice may use the spare capacity
			}
		}
		all = longer
	}
	return all
}

// overrides returns the settings of all choices.
func (c combination) overrides() []settings.Override {
	var all []settings.Override
	for _, one := range c {
		all = append(all, one.set...)
	}
	return all
}

// recipe returns the combination's recipe, or "" if the recipe is not swept.
func (c combination) recipe() string {
	for _, one := range c {
		if one.key == recipeKey {
			return one.label
		}
	}
	return ""
}

// swept returns the names of the choices other than the recipe.
func (c combination) swept() map[string]string {
	values := map[string]string{}
	for _, one := range c {
		if one.key != recipeKey {
			values[one.key] = one.label
		}
	}
	return values
}

// maxLabelLen keeps folder names within file system limits.
const maxLabelLen = 120

// label returns a file name that identifies a run within its manifest.
func (c combination) label(recipe string, root uint64) string {
	text := recipe
	for _, one := range c {
		if one.key != recipeKey {
			text += fmt.Sprintf("-%s=%s", naming.ShortKey(one.key), one.label)
		}
	}
	if len(text) > maxLabelLen {
		text = fmt.Sprintf("%s-%x", text[:maxLabelLen], seed.Derive(0, text))
	}
	return naming.FileName(text + "-" + strconv.FormatUint(root, 10))
}

// and returns a combination with further choices.
func (c combination) and(more combination) combination { return append(c[:len(c):len(c)], more...) }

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
