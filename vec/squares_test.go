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

// With a peak of 49 the unit is 1, and a root grows at the square of each odd number of halves.
func TestSquaresAtEveryBoundary(t *testing.T) {
	eachKernel(t, func(t *testing.T) {
		for root := range 7 {
			boundary := float32((2*root+1)*(2*root+1)) / 4
			below := math.Nextafter32(boundary, 0)
			low, high := float32(root*root), float32((root+1)*(root+1))
			for v, want := range map[float32]float32{below: low, boundary: high, -below: -low, -boundary: -high} {
				for i := range LevelBlock {
					x := make([]float32, LevelBlock)
					x[i], x[(i+1)%LevelBlock] = v, topSquare
					if got := throughSquares(x)[i]; got != want {
						t.Fatalf("%v at index %d became %v, want %v", v, i, got, want)
					}
				}
			}
		}
	})
}

func TestSquaresRoundTheUnitToEven(t *testing.T) {
	eachKernel(t, func(t *testing.T) {
		for peak, want := range map[float32]string{
			topSquare * (1 + 0x1p-8):           "803f",
			topSquare * (1 + 0x1p-8 + 0x1p-16): "813f",
			topSquare * (1 + 0x3p-8):           "823f",
			0:                                  "8001",
			float32(math.Inf(-1)):              "807f",
		} {
			x := [LevelBlock]float32{halfBlock: peak}
			if got := hex.EncodeToString(AppendSquares(nil, x[:])[:baseBytes]); got != want {
				t.Errorf("the unit of %v is %s, want %s", peak, got, want)
			}
		}
	})
}

func TestEveryPairOfRootsHasItsValues(t *testing.T) {
	eachKernel(t, func(t *testing.T) {
		square := func(root int8) float32 { return float32(root) * float32(max(root, -root)) / 2 }
		frame, got := make([]byte, SquareBytes), make([]float32, LevelBlock)
		frame[1] = 0x3f // the unit is one half
		for first := range 256 {
			for i := range halfBlock {
				frame[baseBytes+i] = byte(first + i)
			}
			WidenSquares(got, frame)
			for i, roots := range frame[baseBytes:] {
				if got[i] != square(int8(roots<<4)>>4) || got[i+halfBlock] != square(int8(roots)>>4) {
					t.Fatalf("%#x at index %d became %v and %v", roots, i, got[i], got[i+halfBlock])
				}
			}
		}
	})
}
