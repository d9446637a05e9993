package vec

import (
	"math"
	"math/rand/v2"
	"testing"
)

// edgeValues returns a group of ordinary values, of which a random fraction is replaced by edge cases.
func edgeValues(r *rand.Rand, step float32) (x values) {
	fraction := r.Float64() * float64(r.IntN(2))
	for i := range x {
		x[i] = float32(100*r.NormFloat64()) * step
		if r.Float64() >= fraction {
			continue
		}
		edges := [...]float32{
			0, math.MaxFloat32, float32(math.Inf(1)), float32(math.NaN()),
			math.Float32frombits(r.Uint32()),
			math.Float32frombits(r.Uint32N(1 << 23)),          // denormal
			math.Float32frombits(0xff<<23 | r.Uint32N(1<<23)), // NaN with a payload
			float32(r.IntN(64)) / 2 * step,                    // a tie or a whole step
			float32(LatticeRange+r.IntN(64)-32) * step,
			float32(1<<22+r.IntN(64)-32) * step,
		}
		x[i] = math.Float32frombits(math.Float32bits(edges[r.IntN(len(edges))]) ^ r.Uint32()&sign)
	}
	return x
}

func TestLatticeKernelsMatchPortable(t *testing.T) {
	matchPortable(t, 4000, func(r *rand.Rand) any {
		var l Lattice
		var codes, diff nibbles
		step := float32(math.Ldexp(float64(4+r.IntN(4)), r.IntN(64)-46))
		x, y := edgeValues(r, step), edgeValues(r, step)
		encoded := l.Encode(&codes, &x, 1/step)
		compared := l.Diff(&diff, &codes, &y, 1/step)
		LatticeAdd(&y, &diff, float32(math.Ldexp(r.Float64()-0.5, r.IntN(278)-150)))
		return []any{
			codes, diff, bitsOf(y[:]), bitsOf([]float32{encoded.Peak, compared.Peak}),
			encoded.Sum, compared.Sum, compared.Largest, compared.Squares,
		}
	})
}

func TestLatticeMeasureSeesEveryNibble(t *testing.T) {
	for d := int32(-8); d < 8; d++ {
		var all nibbles
		for i := range LatticeValues {
			var one nibbles
			one[i/2] = byte(d&15) << (i % 2 * 4)
			all[i/2] |= one[i/2]
			if got := LatticeMeasure(&one); got.Largest != max(d, -d) || got.Squares != d*d {
				t.Fatalf("%d in nibble %d: %+v", d, i, got)
			}
		}
		if got := LatticeMeasure(&all); got.Squares != LatticeValues*d*d {
			t.Errorf("%d in all nibbles: %+v", d, got)
		}
	}
}

func TestPeakSeesEveryValue(t *testing.T) {
	for _, n := range []int{1, 255, 256, 257, 512, 777} {
		padded := make([]float32, n+2)
		padded[0], padded[n+1] = 9, 9
		x := padded[1 : n+1]
		for _, bits := range []uint32{1, 0x3f800000, 0x7f800000, 0x7f800001, 0x7fffffff} {
			for i := range x {
				x[i] = math.Float32frombits(bits | sign)
				if got := math.Float32bits(Peak(x)); got != bits {
					t.Fatalf("value %d of %d: Peak has bits %x, want %x", i, n, got, bits)
				}
				x[i] = 0
			}
		}
	}
}
