// Package bench measures speed as a ratio to a baseline in the same run. Only tests import it.
package bench

import (
	"slices"
	"testing"
	"time"
)

// leastRounds is the smallest number of rounds behind a median, whatever -benchtime says.
const leastRounds = 5

// Rounds calls round once to warm up, then once per iteration of b and at least five times. It reports the median of
// each figure that round returns, under the figure's unit.
func Rounds(b *testing.B, round func() map[string]float64) {
	b.Helper()
	round()
	figures := map[string][]float64{}
	rounds := 0
	record := func() {
		for unit, value := range round() {
			figures[unit] = append(figures[unit], value)
		}
		rounds++
	}
	for b.Loop() {
		record()
	}
	for rounds < leastRounds {
		record()
	}
	for unit, values := range figures {
		b.ReportMetric(Median(values), unit)
	}
}

// Ratio alternates between baseline and subject. It reports the median time of subject, and as unit the median of
// that time divided by the time of baseline.
func Ratio(b *testing.B, unit string, subject, baseline func()) {
	b.Helper()
	Rounds(b, func() map[string]float64 {
		base, took := Time(baseline), Time(subject)
		return map[string]float64{"ns/op": float64(took), unit: float64(took) / float64(base)}
	})
}

// Time returns how long f takes.
func Time(f func()) time.Duration {
	start := time.Now()
	f()
	return time.Since(start)
}

// Median returns the median of at least one value.
func Median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}
