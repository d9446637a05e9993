package vec

import (
	"fmt"
	"math"

	"gonum.org/v1/gonum/blas/blas32"
)

// Clone returns a copy of x with no spare capacity.
func Clone(x []float32) []float32 {
	c := make([]float32, len(x)) // the compiler sees that it need not be cleared before this copy
	copy(c, x)
	return c
}

// Axpy adds a*x to dst in place. Lengths must be equal; a zero a leaves dst as it is, whatever x holds.
func Axpy(dst []float32, a float32, x []float32) {
	mustMatch(len(dst), len(x))
	if a == 0 {
		return
	}
	if hasAVX2 || !hasSSE {
		Combine(dst, dst, a, x)
		return
	}
	// On amd64 gonum uses SSE, and rounds the product before it adds. Elsewhere the compiler may fuse its loop.
	blas32.Axpy(a, blas32.Vector{N: len(x), Data: x, Inc: 1}, blas32.Vector{N: len(dst), Data: dst, Inc: 1})
}

// Combine sets dst to x + a*y. Lengths must be equal, and dst may be x or y.
func Combine(dst, x []float32, a float32, y []float32) {
	mustMatch(len(dst), len(x))
	mustMatch(len(dst), len(y))
	done := vectorised(len(dst), func(lo, hi int) { combineAVX2(dst[lo:hi], x[lo:hi], a, y[lo:hi]) })
	for i := done; i < len(dst); i++ {
		dst[i] = x[i] + float32(a*y[i])
	}
}

// MoveInto sets dst to x + scale*(to - from). Lengths must be equal, and dst may be one of the others.
func MoveInto(dst, x []float32, scale float32, from, to []float32) {
	mustMatch(len(dst), len(x))
	mustMatch(len(dst), len(from))
	mustMatch(len(dst), len(to))
	done := vectorised(len(dst), func(lo, hi int) { moveAVX2(dst[lo:hi], x[lo:hi], scale, from[lo:hi], to[lo:hi]) })
	mix1(dst[done:], x[done:], from[done:], scale, to[done:])
}

// KeepPositive clears x wherever y is 0 or less, but not where y is a NaN. Lengths must be equal. With y the same as
// x it is a ReLU, and with y the ReLU's output it applies the derivative.
func KeepPositive(x, y []float32) {
	mustMatch(len(x), len(y))
	done := vectorised(len(x), func(lo, hi int) { keepPositiveAVX2(x[lo:hi], y[lo:hi]) })
	for i := done; i < len(x); i++ {
		if y[i] <= 0 {
			x[i] = 0
		}
	}
}

// Distance returns the Euclidean length of x - y. Lengths must be equal.
//
// Element i goes to sum i mod 16, so that an addition need not wait for the last one.
func Distance(x, y []float32) float64 {
	mustMatch(len(x), len(y))
	var sums [16]float64
	done := vectorised(len(x), func(lo, hi int) { squaresAVX2(&sums, x[lo:hi], y[lo:hi]) })
	for i := done; i < len(x); i++ {
		sums[i&15] += square(x[i], y[i])
	}
	total := 0.0
	for _, sum := range sums {
		total += sum
	}
	return math.Sqrt(total)
}

func square(x, y float32) float64 {
	d := float64(x) - float64(y)
	return float64(d * d)
}

// Finite reports whether x holds neither a NaN nor an infinity.
func Finite(x []float32) bool { return Within(x, math.MaxFloat32) }

// Peak returns the largest absolute value in x, and a NaN if there is one: compared as integers, the bits of
// absolute values are in the order of the values, with infinity and NaN above them.
func Peak(x []float32) float32 {
	return math.Float32frombits(peakBits(x))
}

const sign = 1 << 31

func peakBits(x []float32) (peak uint32) {
	done := vectorised(len(x), func(lo, hi int) { peak = max(peak, peakAVX2(x[lo:hi])) })
	for x = x[done:]; len(x) > 8; x = x[8:] {
		peak = max(peak, max(absBits(x[0]), absBits(x[1]), absBits(x[2]), absBits(x[3])),
			max(absBits(x[4]), absBits(x[5]), absBits(x[6]), absBits(x[7])))
	}
	for _, v := range x {
		peak = max(peak, absBits(v))
	}
	return peak
}

func absBits(v float32) uint32 { return math.Float32bits(v) &^ sign }

// Within reports whether x holds no NaN, and no absolute value above a finite limit.
func Within(x []float32, limit float32) bool { return peakBits(x) <= absBits(limit) }

// mustMatch panics on unequal lengths, which are a bug in the caller and never the result of bad input.
func mustMatch(want, got int) {
	if want != got {
		panic(fmt.Sprintf("vec: lengths %d and %d differ", want, got))
	}
}
