package data

// This file matches classes and categories that sites write in another letter case or with other spaces.

import (
	"math"
	"slices"

	"github.com/starling-ml/starling/train/data/internal/table"
)

// bySpelling groups the indices of names by table.FoldValue.
func bySpelling(names []string) map[string][]int {
	groups := make(map[string][]int, len(names))
	for i, name := range names {
		key := table.FoldValue(name)
		groups[key] = append(groups[key], i)
	}
	return groups
}

// translateFolded is translate, and also finds a name of which exactly one other spelling is known.
func translateFolded(names, known []string) []float64 {
	to, groups := translate(names, known), bySpelling(known)
	for i, name := range names {
		if group := groups[table.FoldValue(name)]; math.IsNaN(to[i]) && len(group) == 1 {
			to[i] = float64(group[0])
		}
	}
	return to
}

// translate returns the index of each name among the schema's classes or the categories of a column, or NaN.
func (s Schema) translate(names, known []string) []float64 {
	if s.Folds {
		return translateFolded(names, known)
	}
	return translate(names, known)
}

// translateOwn is Schema.translate for the values of a site, given their rows. A value must match exactly if another
// spelling of it has enough rows there.
func (s *Sheet) translateOwn(schema Schema, names []string, rows []int, known []string) []float64 {
	exact := translate(names, known)
	if !schema.Folds {
		return exact
	}
	to := translateFolded(names, known)
	for _, group := range bySpelling(names) {
		for _, i := range group {
			if slices.ContainsFunc(group, func(other int) bool { return other != i && rows[other] >= s.config.MinRows }) {
				to[i] = exact[i]
			}
		}
	}
	return to
}

// merged returns two spellings among names that were translated to one index, or empty strings.
func merged(names []string, indices []float64) (a, b string) {
	seen := map[float64]string{} // NaN is never found
	for i, name := range names {
		if other, ok := seen[indices[i]]; ok && table.Canonical(other) != table.Canonical(name) {
			return other, name
		}
		seen[indices[i]] = name
	}
	return "", ""
}

// union returns the values of several sites, each in the spelling of the first site that has it. If one site has
// several spellings of a value, all its spellings stay apart.
func union(sites [][]string) []string {
	distinguished := map[string]bool{}
	for _, names := range sites {
		for key, group := range bySpelling(names) {
			distinguished[key] = distinguished[key] || len(group) > 1
		}
	}
	all, seen := []string{}, map[string]bool{}
	for _, name := range slices.Concat(sites...) {
		key := table.FoldValue(name)
		if distinguished[key] {
			key = table.Canonical(name)
		}
		if !seen[key] {
			seen[key] = true
			all = append(all, name)
		}
	}
	return all
}
