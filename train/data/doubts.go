package data

// This file warns of tables that can be encoded, but probably not as their owners expect.

import (
	"fmt"
	"math"
	"slices"

	"github.com/starling-ml/starling/train/data/internal/table"
)

// Doubts compares each site with the largest one, and describes the first sign of each kind that they code their values
// differently.
func Doubts(sites []Site) []string {
	var classes, codes, units string
	sites = inOrder(sites)
	for _, s := range sites[min(1, len(sites)):] {
		largest := sites[0]
		severalClasses := min(len(largest.Classes), len(s.Classes)) > 1
		if classes == "" && severalClasses && disjoint(largest.Classes, s.Classes) {
			classes = fmt.Sprintf("%s has the classes %s, and %s has only others, %s; if they mean the same, write them alike",
				largest.Name, table.QuoteSome(largest.Classes), s.Name, table.QuoteSome(s.Classes))
		}
		for k, at := range matchColumns(largest.names(), s.names()) {
			if at < 0 {
				continue
			}
			a, b := largest.Columns[k], s.Columns[at]
			if codes == "" && disjoint(a.Categories, b.Categories) {
				codes = fmt.Sprintf("column %s holds %s at %s, and %s at %s; if they mean the same, write them alike",
					quote(a.Name), table.QuoteSome(a.Categories), largest.Name, table.QuoteSome(b.Categories), s.Name)
			}
			if units == "" && (isMultiple(a.Moments, b.Moments) || isMultiple(b.Moments, a.Moments)) {
				units = fmt.Sprintf("column %s has a mean of %.4g at %s, and of %.4g at %s; if their units differ, convert them",
					quote(a.Name), a.Moments.Mean, largest.Name, b.Moments.Mean, s.Name)
			}
		}
	}
	var doubts []string
	for _, text := range []string{classes, codes, units} {
		if text != "" {
			doubts = append(doubts, text+" and "+startAnew)
		}
	}
	return doubts
}

// disjoint reports whether two lists both have names and none in common, apart from the missing value.
func disjoint(a, b []string) bool {
	known := bySpelling(b)
	common := func(name string) bool { return name != "" && known[table.FoldValue(name)] != nil }
	named := func(name string) bool { return name != "" }
	return slices.ContainsFunc(a, named) && slices.ContainsFunc(b, named) && !slices.ContainsFunc(a, common)
}

// isMultiple reports whether large looks like small in a smaller unit: its mean and its deviation are several times as
// high, and the values hardly overlap.
func isMultiple(large, small Moments) bool {
	const factor = 2
	if large.Count == 0 || small.Count == 0 || small.deviation() == 0 || small.Mean == 0 {
		return false
	}
	means, deviations := large.Mean/small.Mean, large.deviation()/small.deviation()
	return min(means, deviations) > factor && max(means/deviations, deviations/means) < factor &&
		math.Abs(large.Mean-small.Mean) > large.deviation()+small.deviation()
}

func (s *Set) warn(format string, args ...any) {
	s.Warnings = append(s.Warnings, s.Name+": "+fmt.Sprintf(format, args...))
}

// warnOfColumns reports the columns that the schema lacks.
func (s *Sheet) warnOfColumns(set *Set, places []int) {
	others := slices.Clone(s.read.Columns)
	for _, at := range places {
		others[at] = ""
	}
	if others = slices.DeleteFunc(others, func(name string) bool { return name == "" }); len(others) > 0 {
		set.warn("column %s is left out, because the schema lacks it: a site did not have it, or none had %d rows of its "+
			"numbers or of one category; list it in train.task.ignore, or change that and %s", table.QuoteSome(others),
			s.config.MinRows, startAnew)
	}
}

// warnOfUnits reports the first column in which most values are far outside the schema's range.
func (s *Sheet) warnOfUnits(set *Set, places []int) {
	far := make([]int, len(set.Ranges))
	for i := 0; i < s.read.Len() && !set.schema.Alone; i++ {
		for k, r := range set.Ranges {
			far[k] += count(!set.isText(k) && r != Range{} && r.far(s.read.At(i, places[k])))
		}
	}
	if k := slices.IndexFunc(far, func(rows int) bool { return 2*rows > s.read.Len() }); k >= 0 {
		set.warn("column %s: %d of %d values are far outside the model's range, about %.7g to %.7g; stop this site if its "+
			"unit differs, because that would harm the model", quote(set.Columns[k]), far[k], s.read.Len(),
			set.Ranges[k][0], set.Ranges[k][1])
	}
}

// warnOfCategories reports a text column in which the model cannot use many of the values.
func (s *Sheet) warnOfCategories(set *Set, k, column int, counts []int, indices []float64) {
	const tolerated = 0.1 // share of the rows
	name, minRows := quote(set.Columns[k]), s.config.MinRows
	if !s.isText(column) {
		return
	}
	var frequent []string
	unknown := 0
	for i, rows := range counts {
		if value := s.read.Categories[column][i]; math.IsNaN(indices[i]) && value != "" {
			if unknown += rows; rows >= minRows {
				frequent = append(frequent, value)
			}
		}
	}
	switch a, b := twins(set.Categories[set.Columns[k]]); {
	case frequent != nil:
		set.warn("column %s: the model has no category %s, and reads it as an unknown value; correct the spelling, or %s",
			name, table.QuoteSome(frequent), startAnew)
	case a != b:
		set.warn("column %s: %s and %s are two categories; spell them alike if they mean the same", name, quote(a), quote(b))
	case float64(unknown) > tolerated*float64(len(s.train)):
		set.warn("column %s: %d of %d rows have a category with fewer than %d rows, which the model reads as an unknown "+
			"value; combine rare values, or lower train.task.min_rows", name, unknown, len(s.train), minRows)
	}
}

// twins returns two names that differ only in spelling, or two empty strings.
func twins(names []string) (a, b string) {
	seen := map[string]string{}
	for _, name := range names {
		if other, ok := seen[table.Fold(name)]; ok {
			return other, name
		}
		seen[table.Fold(name)] = name
	}
	return "", ""
}
