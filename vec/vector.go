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
	// The assembly of gonum runs at the speed of memory, with a product and a sum rounded apart.
	blas32.Axpy(a, blas32.Vector{N: len(x), Data: x, Inc: 1}, blas32.Vector{N: len(dst), Data: dst, Inc: 1})
}

// Distance returns the Euclidean length of x - y. Lengths must be equal.
//
// Element i goes to sum i mod 4, so that an addition need not wait for the last one.
func Distance(x, y []float32) float64 {
	mustMatch(len(x), len(y))
	var sum0, sum1, sum2, sum3 float64
	for ; len(x) >= 4 && len(y) >= 4; x, y = x[4:], y[4:] {
		sum0 += square(x[0], y[0])
		sum1 += square(x[1], y[1])
		sum2 += square(x[2], y[2])
		sum3 += square(x[3], y[3])
	}
	for i := range x {
		switch i {
		case 0:
			sum0 += square(x[i], y[i])
		case 1:
			sum1 += square(x[i], y[i])
		case 2:
			sum2 += square(x[i], y[i])
		}
	}
	return math.Sqrt((sum0 + sum1) + (sum2 + sum3))
}

func square(x, y float32) float64 {
	d := float64(x) - float64(y)
	return float64(d * d)
}

// Finite tells whether x holds neither a NaN nor an infinity.
func Finite(x []float32) bool {
	if hasAVX2 {
		return Peak(x) <= math.MaxFloat32
	}
	// The assembly of gonum is several times faster than a loop. What is not finite spoils every sum.
	v := blas32.Vector{N: len(x), Data: x, Inc: 1}
	if sum := blas32.Dot(v, v); sum-sum == 0 {
		return true
	}
	const exponent = 0x7f800000 // all ones in NaN and infinities, and only there
	for _, v := range x {
		if math.Float32bits(v)&exponent == exponent {
			return false
		}
	}
	return true
}

// Peak returns the largest absolute value in x, and a NaN if there is one: compared as integers, the bits of
// absolute values are in the order of the values, with infinity and NaN above them.
func Peak(x []float32) float32 {
	return math.Float32frombits(peakBits(x))
}

const sign = 1 << 31

// Within tells whether no absolute value in x is larger than a finite limit, nor a NaN. It needs no comparison per
// value: added to the bits of a value that is larger, what is left above the limit reaches the bit of the sign.
func Within(x []float32, limit float32) bool {
	rest := sign - 1 - math.Float32bits(limit)&^sign
	var over0, over1, over2, over3 uint32
	for ; len(x) >= 8; x = x[8:] {
		v := (*[8]float32)(x)
		over0 |= (math.Float32bits(v[0])&^sign + rest) | (math.Float32bits(v[4])&^sign + rest)
		over1 |= (math.Float32bits(v[1])&^sign + rest) | (math.Float32bits(v[5])&^sign + rest)
		over2 |= (math.Float32bits(v[2])&^sign + rest) | (math.Float32bits(v[6])&^sign + rest)
		over3 |= (math.Float32bits(v[3])&^sign + rest) | (math.Float32bits(v[7])&^sign + rest)
	}
	for _, v := range x {
		over0 |= math.Float32bits(v)&^sign + rest
	}
	return (over0|over1|over2|over3)&sign == 0
}

// mustMatch panics on unequal lengths: they are a broken invariant of the caller, never bad input.
func mustMatch(want, got int) {
	if want != got {
		panic(fmt.Sprintf("vec: lengths %d and %d differ", want, got))
	}
}
