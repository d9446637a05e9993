package data

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-ml/starling/train/data/internal/table"
)

// Range is about the smallest and the largest value of an input. The bounds are rounded to two digits, so that a model
// file does not give away the exact values of a row.
type Range [2]float64

// ranges returns the range of each input of a table.
func ranges(t *table.Table) []Range {
	all := slices.Repeat([]Range{{math.Inf(1), math.Inf(-1)}}, len(t.Columns))
	for i := range t.Len() {
		for k, v := range t.Row(i)[:len(all)] {
			if !math.IsNaN(v) {
				all[k] = Range{min(all[k][0], v), max(all[k][1], v)}
			}
		}
	}
	for k, r := range all {
		all[k] = Range{}
		if r[0] <= r[1] {
			all[k] = Range{-roundUp(-r[0]), roundUp(r[1])}
		}
	}
	return all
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
	const deviations = 3
	if !slices.ContainsFunc(s, func(l Line) bool { return l != identity }) {
		return nil
	}
	all := make([]Range, len(s))
	for k, l := range s {
		all[k] = Range{-roundUp(-l.Invert(-deviations)), roundUp(l.Invert(deviations))}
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

// unlike returns a warning if the values of a table are unlike those of the ranges, and otherwise "".
func unlike(t *table.Table, ranges []Range) string {
	if len(ranges) != t.Width {
		return ""
	}
	if warning := rescaled(t, ranges); warning != "" {
		return warning
	}
	first, rows := "", 0
	for i := range t.Len() {
		for k, v := range t.Row(i) {
			if !ranges[k].far(v) {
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
// Such values are often inside the ranges.
func rescaled(t *table.Table, ranges []Range) string {
	const (
		large       = 8 // a bound that scaled values do not reach
		enoughCells = 8 // of value 1, to rule out a few flags
	)
	trained, seen := Range{math.Inf(1), math.Inf(-1)}, Range{math.Inf(1), math.Inf(-1)}
	for _, r := range ranges {
		trained = Range{min(trained[0], r[0]), max(trained[1], r[1])}
	}
	fractions, ones := 0, 0
	for _, v := range t.Values {
		switch {
		case math.IsNaN(v):
			continue
		case v != math.Trunc(v):
			fractions++
		case v == 1:
			ones++
		}
		seen = Range{min(seen[0], v), max(seen[1], v)}
	}
	unit := seen[0] >= -1 && seen[1] <= 1 && (fractions > 0 || ones >= enoughCells)
	standard := seen[0] < 0 && trained[0] >= 0 && seen[1] < trained[1]/2 && 2*fractions > len(t.Values)
	if max(-trained[0], trained[1]) < large || len(t.Values) < 2 || !unit && !standard {
		return ""
	}
	return fmt.Sprintf("%s: all values are between %.4g and %.4g, but the training range is about %.7g to %.7g; "+
		"give the values unscaled, because the model scales them itself", t.Name, seen[0], seen[1], trained[0], trained[1])
}
