package vec

import (
	"encoding/hex"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func throughSquares(x []float32) []float32 {
	decoded := make([]float32, len(x))
	AddSquares(decoded, AppendSquares(nil, x))
	return decoded
}

func TestSquaresKeepTheLength(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	x, zeros := make([]float32, 100*LevelBlock), make([]float32, 100*LevelBlock)
	for i := range x {
		x[i] = float32(r.NormFloat64())
	}
	got, length := throughSquares(x), Distance(x, zeros)
	if off, grown := Distance(got, x)/length, Distance(got, zeros)/length; off > 0.14 || math.Abs(grown-1) > 0.02 {
		t.Errorf("an error of %v, and %v times the length", off, grown)
	}
}

// python/tests/test_upload.py has the same bytes.
func TestSquaresAreThoseOfTheTrainer(t *testing.T) {
	x := [LevelBlock]float32{0: 49, 1: -10, 2: 0.2, 3: 0.3, halfBlock: -49, halfBlock + 2: 4}
	if got := hex.EncodeToString(AppendSquares(nil, x[:])[:6]); got != "803f970d2001" {
		t.Errorf("they begin with %s", got)
	}
}

func TestSquaresHaveTheNearestRoot(t *testing.T) {
	eachBlock(t, func(x, _ []float32) bool {
		root := func(v float32) float64 {
			return math.Copysign(7*math.Sqrt(math.Abs(float64(v/Peak(x)))), float64(v))
		}
		return slices.EqualFunc(x, throughSquares(x), func(a, b float32) bool { return math.Abs(root(a)-root(b)) < 0.52 })
	})
}

func TestSquaresIgnoreTheSignAndTheLossScale(t *testing.T) {
	eachBlock(t, func(x, _ []float32) bool {
		return slices.Equal(throughSquares(Scaled(-65536, x)), Scaled(-65536, throughSquares(x)))
	})
}

func TestSquaresKeepAnOverflowInItsBlock(t *testing.T) {
	for i, overflow := range []float64{math.NaN(), math.Inf(1), math.Inf(-1)} {
		x := slices.Repeat([]float32{49}, 2*LevelBlock)
		x[50*i] = float32(overflow)
		if got := throughSquares(x); Finite(got[:LevelBlock]) || !slices.Equal(got[LevelBlock:], x[LevelBlock:]) {
			t.Errorf("%v became %v", overflow, got)
		}
	}
}

func TestSquaresOfTinyBlocksAreZero(t *testing.T) {
	for _, value := range []float32{0, math.SmallestNonzeroFloat32} {
		if got := throughSquares(slices.Repeat([]float32{value}, LevelBlock)); Peak(got) != 0 {
			t.Errorf("%v became %v", value, got)
		}
	}
}

func BenchmarkSquares(b *testing.B) {
	x, sum := slices.Repeat([]float32{1, -0.3}, 1<<15), make([]float32, 1<<16)
	frame := AppendSquares(nil, x)
	b.SetBytes(int64(4 * len(x)))
	for b.Loop() {
		AddSquares(sum, AppendSquares(frame[:0], x))
	}
}
