package vec

import (
	"encoding/hex"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestLevelsKeepTheLengthAndSmallValues(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	x, zeros := make([]float32, 100*LevelBlock), make([]float32, 100*LevelBlock)
	for i := range x {
		x[i] = float32(r.NormFloat64())
	}
	x[0], x[1], x[2] = -8, 8/5e4, 0
	got := Clone(zeros)
	AddLevels(got, AppendLevels(nil, x))
	length := Distance(x, zeros)
	if off, grown := Distance(got, x)/length, Distance(got, zeros)/length; off > 0.03 || math.Abs(grown-1) > 0.005 {
		t.Errorf("an error of %v, and %v times the length", off, grown)
	}
	if got[0] != x[0] || math.Abs(float64(got[1]/x[1])-1) > 0.06 || got[2] != 0 {
		t.Errorf("%v became %v", x[:3], got[:3])
	}
}

// python/tests/test_upload.py has the same bytes.
func TestLevelsAreThoseOfTheTrainer(t *testing.T) {
	x := [LevelBlock]float32{0: 3, 1: -0.9375, 3: 1.5}
	if got := hex.EncodeToString(AppendLevels(nil, x[:])[:6]); got != "50387f8e0077" {
		t.Errorf("they begin with %s", got)
	}
}

func throughLevels(x []float32) []float32 {
	decoded := make([]float32, len(x))
	AddLevels(decoded, AppendLevels(nil, x))
	return decoded
}

// eachBlock checks blocks of values that span many orders of magnitude.
func eachBlock(t *testing.T, holds func(x, decoded []float32) bool) {
	t.Helper()
	for seed := range uint64(200) {
		r, x := rand.New(rand.NewPCG(seed, 0)), make([]float32, LevelBlock)
		for i := range x {
			x[i] = float32(math.Ldexp(r.NormFloat64(), int(seed)/2-60+r.IntN(20)))
		}
		if !holds(x, throughLevels(x)) {
			t.Fatalf("seed %d: %v became %v", seed, x, throughLevels(x))
		}
	}
}

func TestLevelsBoundTheErrorOfEachValue(t *testing.T) {
	eachBlock(t, func(x, decoded []float32) bool {
		const tolerance, span = 0.07, 5e4
		for i, v := range x {
			isTiny := math.Abs(float64(v))*span < float64(Peak(x))
			if (!isTiny || decoded[i] != 0) && math.Abs(float64(decoded[i]/v)-1) > tolerance {
				return false
			}
		}
		return true
	})
}

// A slice that only one peer's gradient has touched is rounded once.
func TestLevelsAreNotRoundedAgain(t *testing.T) {
	eachBlock(t, func(_, decoded []float32) bool {
		return slices.Equal(throughLevels(decoded), decoded)
	})
}

func TestLevelsIgnoreTheSignAndTheLossScale(t *testing.T) {
	eachBlock(t, func(x, decoded []float32) bool {
		return slices.Equal(throughLevels(Scaled(-65536, x)), Scaled(-65536, decoded))
	})
}

func TestLevelsKeepAnOverflowInItsBlock(t *testing.T) {
	eachBlock(t, func(x, decoded []float32) bool {
		for i, overflow := range []float64{math.NaN(), math.Inf(1), math.Inf(-1)} {
			both := slices.Concat(x, x)
			both[50*i] = float32(overflow)
			if got := throughLevels(both); Finite(got[:LevelBlock]) || !slices.Equal(got[LevelBlock:], decoded) {
				return false
			}
		}
		return true
	})
}

func TestLevelsOfExtremeBlocks(t *testing.T) {
	for value, want := range map[float32]float32{0: 0, math.SmallestNonzeroFloat32: 0, math.MaxFloat32: 0x1.fep127} {
		got := throughLevels(slices.Repeat([]float32{value}, LevelBlock))
		if slices.Min(got) != want || slices.Max(got) != want {
			t.Errorf("%v became %v", value, got)
		}
	}
}

func TestWidenBF16KeepsWhatIsNotFinite(t *testing.T) {
	frame := slices.Repeat([]byte{0x80, 0xff, 0xc0, 0x3f}, turnValues+1)
	want := slices.Repeat([]float32{float32(math.Inf(-1)), 1.5}, turnValues+1)
	if got := WidenBF16(make([]float32, len(want)), frame); !slices.Equal(got, want) {
		t.Errorf("got %v", got)
	}
}

// The level of a value is its distance from the base in eighths of a binade, rounded up from 9/16.
func TestLevelsAtEveryBoundary(t *testing.T) {
	const peak, base = 0x3f80_0000, 0x3f80_0000 - levelSpan
	eachKernel(t, func(t *testing.T) {
		for level := range uint32(math.MaxInt8) {
			boundary := base + level<<levelShift + 9<<16
			for bits, want := range map[uint32]int8{
				boundary - 1:             int8(level),
				boundary:                 int8(level + 1),
				(boundary - 1) | signBit: -int8(level),
				boundary | signBit:       -int8(level + 1),
			} {
				var x [LevelBlock]float32
				x[level], x[level+1] = math.Float32frombits(bits), math.Float32frombits(peak)
				if got := int8(AppendLevels(nil, x[:])[baseBytes+level]); got != want {
					t.Fatalf("%#x has level %d, want %d", bits, got, want)
				}
			}
		}
	})
}

func TestEveryLevelHasItsValue(t *testing.T) {
	eachKernel(t, func(t *testing.T) {
		frame, got := []byte{0x80, 0x3f}, make([]float32, LevelBlock) // the base is 1
		for _, sign := range []int{1, -1} {
			frame = frame[:baseBytes]
			for size := range LevelBlock {
				frame = append(frame, byte(sign*size))
			}
			WidenLevels(got, frame)
			for size, v := range got {
				if want := math.Ldexp(1+float64(size%8)/8, size/8) * float64(sign*min(size, 1)); float64(v) != want {
					t.Errorf("level %d is %v, want %v", sign*size, v, want)
				}
			}
		}
	})
}
