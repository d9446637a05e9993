package data

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-ml/starling/train/data/internal/table"
)

// Range holds the usual values of an input. The bounds are rounded to two digits.
type Range [2]float64

// rowsPerTail is the number of values that a column needs for each of the Table.MinRows at one end of its range.
const rowsPerTail = 5

// findBounds returns the range of each input without its extremes: at least Table.MinRows rows lie at or beyond each
// bound, so that none reveals the value of one row. The range is nil for text, and for a column with few values.
func (s *Sheet) findBounds() []*Range {
	tail, all := s.config.MinRows, make([]*Range, len(s.read.Columns))
	lowest, highest, counts := make([][]float64, len(all)), make([][]float64, len(all)), make([]int, len(all))
	for i := range s.read.Len() {
		for k, v := range s.read.Row(i)[:len(all)] {
			if !math.IsNaN(v) {
				lowest[k], highest[k] = keepLowest(lowest[k], v, tail), keepLowest(highest[k], -v, tail)
				counts[k]++
			}
		}
	}
	for k, n := range counts {
		if !s.isText(k) && (n >= rowsPerTail*tail || n > 0 && tail == 1) {
			all[k] = &Range{-roundUp(-lowest[k][tail-1]), roundUp(-highest[k][tail-1])}
		}
	}
	return all
}

// keepLowest adds v to a sorted list of at most n values.
func keepLowest(sorted []float64, v float64, n int) []float64 {
	if len(sorted) == n {
		if v >= sorted[n-1] {
			return sorted
		}
		sorted = sorted[:n-1]
	}
	at, _ := slices.BinarySearch(sorted, v)
	return slices.Insert(sorted, at, v)
}

// ranges returns the range of each column of a schema, as far as the site may reveal it.
func (s *Sheet) ranges(schema Schema) []Range {
	all, moments, bounds := make([]Range, len(schema.Columns)), s.moments(), s.bounds()
	for k, at := range matchColumns(schema.Columns, s.read.Columns) {
		switch scaler := schema.Scales.Inputs[k]; {
		case at < 0 || s.isText(at):
		case moments[at].Count < s.config.MinRows:
			all[k] = rangeOf(nil, Moments{}, scaler)
		default:
			all[k] = rangeOf(bounds[at], moments[at], scaler)
		}
	}
	return all
}

// rangeOf returns the bounds if they are known, and otherwise estimates them from the moments or the scaler.
func rangeOf(bounds *Range, m Moments, scaler Scaler) Range {
	switch {
	case bounds != nil:
		return *bounds
	case m.Count > 0:
		return Scaler{Mean: m.Mean, Deviation: m.deviation()}.within(usualDeviations)
	case scaler != identity:
		return scaler.within(usualDeviations)
	}
	return Range{}
}

const usualDeviations = 3

// within returns the values up to some deviations from the mean.
func (sc Scaler) within(deviations float32) Range {
	return Range{-roundUp(-sc.Invert(-deviations)), roundUp(sc.Invert(deviations))}
}

// roundUp returns a number of two significant digits that is at least v.
func roundUp(v float64) float64 {
	text := strconv.FormatFloat(v, 'e', 1, 64)
	rounded, _ := strconv.ParseFloat(text, 64)
	if rounded < v {
		mantissa, exponent, _ := strings.Cut(text, "e")
		digits, _ := strconv.ParseFloat(mantissa, 64)
		rounded, _ = strconv.ParseFloat(fmt.Sprintf("%.1fe%s", digits+0.1, exponent), 64)
	}
	return rounded
}

// Ranges estimates the ranges of inputs that were scaled to mean 0 and deviation 1. It returns nil if none was scaled.
func (s Scaling) Ranges() []Range {
	if !slices.ContainsFunc(s, func(l Scaler) bool { return l != identity }) {
		return nil
	}
	all := make([]Range, len(s))
	for k, l := range s {
		all[k] = l.within(usualDeviations)
	}
	return all
}

// far reports whether v is outside r by more than its width, or is a small fraction of a range of large values.
func (r Range) far(v float64) bool {
	width := r[1] - r[0]
	if width == 0 {
		width = max(1, math.Abs(r[0]))
	}
	return v < r[0]-width || v > r[1]+width || r[0] > width/10 && v < r[0]/10
}

// rangeWarning returns a warning if the values of a table do not fit the ranges of a set, and otherwise "".
func rangeWarning(t *table.Table, s *Set) string {
	ranges := s.Ranges
	if len(ranges) != t.Width || len(s.Scaling) != t.Width {
		return ""
	}
	if warning := rescaled(t, s); warning != "" {
		return warning
	}
	first, rows := "", 0
	for i := range t.Len() {
		for k, v := range t.Row(i) {
			if s.isText(k) || !ranges[k].far(v) {
				continue
			}
			if rows++; rows == 1 {
				first = fmt.Sprintf("%s:%d: column %q: %.7g is far outside the training range, about %.7g to %.7g",
					t.Name, t.Lines[i], t.Columns[k], v, ranges[k][0], ranges[k][1])
			}
			break
		}
	}
	if rows == 0 {
		return ""
	}
	return fmt.Sprintf("%s (such values are in %d of %d rows); check the unit, because the model is unreliable there",
		first, rows, t.Len())
}

// rescaled returns a warning if a table seems to have been scaled to the range 0 to 1, or to mean 0 and deviation 1.
// Such values are often inside the ranges. Only columns of large values show it.
func rescaled(t *table.Table, s *Set) string {
	const large, smallMean, enoughOnes = 8, 2, 8
	var columns []int
	trained := Range{math.Inf(1), math.Inf(-1)}
	for k, r := range s.Ranges {
		if mean := math.Abs(s.Scaling[k].Mean); max(-r[0], r[1]) >= large && (mean == 0 || mean >= smallMean) {
			columns, trained = append(columns, k), Range{min(trained[0], r[0]), max(trained[1], r[1])}
		}
	}
	var values, small, fractions, negative int // zeros do not count
	for i := range t.Len() {
		for _, k := range columns {
			v := t.At(i, k)
			if v == 0 || math.IsNaN(v) {
				continue
			}
			values++
			small += count(math.Abs(v) <= 1.5) // new rows exceed the range that a scaler was fitted to
			fractions += count(v != math.Trunc(v))
			negative += count(v < 0 && s.Ranges[k][0] >= 0)
		}
	}
	var finding string
	switch {
	case values < 2:
		return ""
	case 10*small >= 9*values && (fractions > 0 || small >= enoughOnes):
		finding = fmt.Sprintf("%d of %d values are between -1.5 and 1.5", small, values)
	case 4*negative >= values && 2*fractions > values:
		finding = fmt.Sprintf("%d of %d values are negative", negative, values)
	default:
		return ""
	}
	return fmt.Sprintf("%s: %s, but the training range is about %.7g to %.7g; give the values unscaled, because the "+
		"model scales them itself", t.Name, finding, trained[0], trained[1])
}

func count(condition bool) int {
	if condition {
		return 1
	}
	return 0
}
