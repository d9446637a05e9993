package engine

import (
	"iter"
	"math"

	"github.com/starling-ml/starling/vec"
)

// Vectors longer than sampleSize are checked and compared on evenly spaced runs of sampleRun values. Reading every
// replica a second time would double the cost of a mix.
const sampleSize, sampleRun = 1 << 16, 256

// sample iterates over the sampled ranges of a vector of length n.
func sample(n int) iter.Seq2[int, int] {
	return func(yield func(lo, hi int) bool) {
		runs, length := sampleSize/sampleRun, sampleRun
		stride := (n - length) / (runs - 1)
		if n <= sampleSize {
			runs, length = 1, n
		}
		for i := range runs {
			if !yield(i*stride, i*stride+length) {
				return
			}
		}
	}
}

func sampleWithin(x []float32, limit float32) bool {
	for lo, hi := range sample(len(x)) {
		if !vec.Within(x[lo:hi], limit) {
			return false
		}
	}
	return true
}

func squaredDistance(a, b []float32) float64 {
	return squaredDistanceTo(a, func(lo, hi int) []float32 { return b[lo:hi] })
}

// squaredDistanceTo is squaredDistance for a vector whose ranges are computed on demand.
func squaredDistanceTo(a []float32, b func(lo, hi int) []float32) float64 {
	sum := 0.0
	for lo, hi := range sample(len(a)) {
		d := vec.Distance(a[lo:hi], b(lo, hi))
		sum += float64(d * d)
	}
	return float64(sum * max(1, float64(len(a))/sampleSize))
}

// norm returns the Euclidean length of x, estimated from at most sampleSize values.
func norm(x []float32) float64 {
	stride, sum := 1+len(x)/sampleSize, 0.0
	for i := 0; i < len(x); i += stride {
		sum += float64(float64(x[i]) * float64(x[i]))
	}
	return math.Sqrt(sum * float64(stride))
}
