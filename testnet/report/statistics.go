package report

import (
	"math"
	"math/rand/v2"
	"slices"

	"github.com/starling-ml/starling/internal/seed"
)

// resamples is the number of bootstrap samples.
const resamples = 2000

// median returns the median of some values. A target that was not reached counts as an infinite time.
func median(values []float64) float64 {
	if len(values) == 0 {
		return math.NaN()
	}
	sorted := slices.Sorted(slices.Values(values))
	middle := len(sorted) / 2
	if len(sorted)%2 == 1 {
		return sorted[middle]
	}
	return sorted[middle-1]/2 + sorted[middle]/2
}

// bootstrap returns the 95 % interval of the median by the percentile method: the medians of samples drawn
// with replacement, without the lowest and the highest 2.5 % of them (Efron, 1979).
func bootstrap(values []float64, random *rand.Rand) (low, high float64) {
	medians := make([]float64, resamples)
	sample := make([]float64, len(values))
	for i := range medians {
		for k := range sample {
			sample[k] = values[random.IntN(len(values))]
		}
		medians[i] = median(sample)
	}
	slices.Sort(medians)
	return quantile(medians, 0.025), quantile(medians, 0.975)
}

// stream returns the random source for the bootstrap of one figure. It depends only on the figure's name.
func stream(path ...string) *rand.Rand { return seed.Stream(1, append([]string{"report"}, path...)...) }

// quantile returns the nearest-rank quantile of sorted values.
func quantile(sorted []float64, share float64) float64 {
	if len(sorted) == 0 {
		return math.NaN()
	}
	at := int(math.Ceil(share*float64(len(sorted)))) - 1
	return sorted[min(max(at, 0), len(sorted)-1)]
}

// sample is one value of a curve.
type sample struct{ x, y float64 }

// band is the median and the range of several curves.
type band struct{ x, low, middle, high []float64 }

// maxPoints limits the points of a curve to what a plot can resolve.
const maxPoints = 400

// bandOf returns the median and the range of curves, each sorted by x, over the interval that all of them cover. It
// interpolates linearly between samples.
func bandOf(curves [][]sample) band {
	var b band
	from, to := math.Inf(-1), math.Inf(1)
	var times []float64
	for _, curve := range curves {
		if len(curve) == 0 {
			return b
		}
		from, to = max(from, curve[0].x), min(to, curve[len(curve)-1].x)
		for _, s := range curve {
			times = append(times, s.x)
		}
	}
	times = slices.DeleteFunc(times, func(x float64) bool { return x < from || x > to })
	slices.Sort(times)
	values := make([]float64, len(curves))
	for _, x := range thin(slices.Compact(times)) {
		for i, curve := range curves {
			values[i] = at(curve, x)
		}
		b.x, b.middle = append(b.x, x), append(b.middle, median(values))
		b.low, b.high = append(b.low, slices.Min(values)), append(b.high, slices.Max(values))
	}
	return b
}

// thin keeps at most maxPoints of some times, the first and the last among them.
func thin(times []float64) []float64 {
	if len(times) <= maxPoints {
		return times
	}
	kept := make([]float64, maxPoints)
	for i := range kept {
		kept[i] = times[i*(len(times)-1)/(maxPoints-1)]
	}
	return kept
}

// at interpolates a curve at a position within its range.
func at(curve []sample, x float64) float64 {
	i, found := slices.BinarySearchFunc(curve, x, func(s sample, x float64) int {
		switch {
		case s.x < x:
			return -1
		case s.x > x:
			return 1
		default:
			return 0
		}
	})
	if found || i == 0 {
		return curve[min(i, len(curve)-1)].y
	}
	if i == len(curve) {
		return curve[i-1].y
	}
	a, b := curve[i-1], curve[i]
	return a.y + (b.y-a.y)*(x-a.x)/(b.x-a.x)
}
