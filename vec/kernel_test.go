package vec

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"
)

// edgeValues returns a block of ordinary values, of which a random fraction is replaced by edge cases.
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

func TestKernelsMatchPortable(t *testing.T) {
	var l Lattice
	for seed := range uint64(4000) {
		r := rand.New(rand.NewPCG(seed, 0))
		step := float32(math.Ldexp(float64(4+r.IntN(4)), r.IntN(64)-46))
		x, y := edgeValues(r, step), edgeValues(r, step)
		var codes, diff, want nibbles

		got := l.Encode(&codes, &x, 1/step)
		sum, peak := l.encodeGeneric(&want, &x, 1/step)
		if codes != want || got.Sum != sum || math.Float32bits(got.Peak) != peak {
			t.Fatalf("seed %d: Encode = %x, %+v; want %x, sum %d, peak %x", seed, codes, got, want, sum, peak)
		}

		got = l.Diff(&diff, &codes, &y, 1/step)
		sum, peak = l.diffGeneric(&want, &codes, &y, 1/step)
		if diff != want || got.Sum != sum || math.Float32bits(got.Peak) != peak {
			t.Fatalf("seed %d: Diff = %x, %+v; want %x, sum %d, peak %x", seed, diff, got, want, sum, peak)
		}
		if largest, squares := measureGeneric(&diff); got.Largest != largest || got.Squares != squares {
			t.Fatalf("seed %d: Diff = %+v, want largest %d, squares %d", seed, got, largest, squares)
		}

		moved, factor := y, float32(math.Ldexp(r.Float64()-0.5, r.IntN(278)-150))
		LatticeAdd(&moved, &diff, factor)
		addGeneric(&y, &diff, factor)
		for i := range y {
			if math.Float32bits(moved[i]) != math.Float32bits(y[i]) {
				t.Fatalf("seed %d: LatticeAdd gives %v at %d, want %v", seed, moved[i], i, y[i])
			}
		}
	}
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

// BenchmarkLattice runs each kernel on 25 million values. x-copy is its time over that of copying the values.
func BenchmarkLattice(b *testing.B) {
	const blocks = 25_000_000 / LatticeValues
	x, y := make([]values, blocks), make([]values, blocks)
	codes, diff := make([]nibbles, blocks), make([]nibbles, blocks)
	var l Lattice
	r := rand.New(rand.NewPCG(1, 0))
	for i := range x {
		x[i], y[i] = closeValues(r, 1)
		l.Encode(&codes[i], &y[i], 1)
		l.Diff(&diff[i], &codes[i], &x[i], 1)
	}
	for _, kernel := range []struct {
		name string
		run  func(i int)
	}{
		{"diff", func(i int) { l.Diff(&diff[i], &codes[i], &x[i], 1) }},
		{"encode", func(i int) { l.Encode(&codes[i], &x[i], 1) }},
		{"measure", func(i int) { LatticeMeasure(&diff[i]) }},
		{"add", func(i int) { LatticeAdd(&x[i], &diff[i], 0.5) }},
		{"peak", func(i int) { Peak(x[i][:]) }},
	} {
		b.Run(kernel.name, func(b *testing.B) {
			b.SetBytes(4 * LatticeValues * blocks)
			var copying time.Duration
			for b.Loop() {
				b.StopTimer()
				start := time.Now()
				copy(y, x)
				copying += time.Since(start)
				b.StartTimer()
				for i := range blocks {
					kernel.run(i)
				}
			}
			b.ReportMetric(b.Elapsed().Seconds()/copying.Seconds(), "x-copy")
		})
	}
}
