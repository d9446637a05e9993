package vec

import (
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

// portably runs f without assembly. Its test must not be parallel.
func portably(f func()) {
	defer func(had bool) { hasAVX2 = had }(hasAVX2)
	hasAVX2 = false
	f()
}

// matchPortable runs each seed with and without assembly, and compares the results.
func matchPortable(t *testing.T, seeds uint64, run func(r *rand.Rand) any) {
	t.Helper()
	if !hasAVX2 {
		t.Skip("only the portable kernels run here")
	}
	for seed := range seeds {
		var want any
		portably(func() { want = run(rand.New(rand.NewPCG(seed, 0))) })
		if got := run(rand.New(rand.NewPCG(seed, 0))); !reflect.DeepEqual(got, want) {
			t.Fatalf("seed %d:\nassembly %.600s\nportable %.600s", seed, fmt.Sprint(got), fmt.Sprint(want))
		}
	}
}

// bitsOf gives all NaNs the same bits. Their payload depends on the order of operands, which a compiler may change.
func bitsOf(x []float32) []uint32 {
	bits := make([]uint32, len(x))
	for i, v := range x {
		if bits[i] = math.Float32bits(v); v != v {
			bits[i] = math.MaxUint32
		}
	}
	return bits
}

// anyLength is usually short, and sometimes longer than one call of a kernel.
func anyLength(r *rand.Rand) int {
	if r.IntN(150) == 0 {
		return callValues + r.IntN(100)
	}
	return r.IntN(600)
}

// edgeVector returns n values at any alignment. The capacity of the vector has values that must not change.
func edgeVector(r *rand.Rand, n int, finite bool) []float32 {
	var x []float32
	for step := float32(math.Ldexp(1, r.IntN(240)-140)); len(x) < n+2*turnValues; {
		group := edgeValues(r, step)
		x = append(x, group[:]...)
	}
	for i := range x {
		if finite && x[i]-x[i] != 0 {
			x[i] = 0
		}
	}
	from := r.IntN(lanes)
	return x[from : from+n : from+n+turnValues]
}

func TestArithmeticMatchesPortable(t *testing.T) {
	matchPortable(t, 600, func(r *rand.Rand) any {
		n, finite, a := anyLength(r), r.IntN(2) == 0, float32(r.NormFloat64())*float32(r.IntN(8))
		vector := func() []float32 { return edgeVector(r, n, finite) }
		x, y, z, added, combined, moved := vector(), vector(), vector(), vector(), vector(), vector()
		Axpy(added, a, x)
		Combine(combined, x, a, combined)
		MoveInto(moved, x, a, y, z)
		kept := vector()
		KeepPositive(kept, x)
		return []any{
			bitsOf(added[:cap(added)]), bitsOf(combined[:cap(combined)]), bitsOf(moved[:cap(moved)]),
			bitsOf(kept[:cap(kept)]), math.Float32bits(Peak(x)), Finite(y), Within(z, 1), fmt.Sprint(Distance(x, y)),
		}
	})
}

// Long results bypass the cache where they are aligned. Groups of 100 values alternate between both alignments.
func TestStreamingMatchesPortable(t *testing.T) {
	const n = streamValues + 77
	r := rand.New(rand.NewPCG(1, 0))
	x, base := make([]float32, n), make([]float32, n)
	for i := range x {
		x[i], base[i] = r.Float32(), r.Float32()
	}
	halves, levels := AppendBF16(nil, x), AppendInt8(nil, x, base, 100)
	shifted := AppendBF16([]byte{0}, x)[1:]
	portably(func() {
		if want := AppendBF16(nil, x); !slices.Equal(halves, want) || !slices.Equal(shifted, want) {
			t.Error("the bf16 frame differs")
		}
	})
	for name, decode := range map[string]func(x []float32) uint32{
		"bf16": func(x []float32) uint32 { return decodeBF16(x, halves) },
		"int8": func(x []float32) uint32 { return decodeInt8(x, base, levels, 100) },
	} {
		for offset := range 2 {
			got, want := make([]float32, n+turnValues), make([]float32, n+turnValues)
			var wantPeak uint32
			portably(func() { wantPeak = decode(want[offset : offset+n]) })
			if peak := decode(got[offset : offset+n]); peak != wantPeak || !slices.Equal(got, want) {
				t.Errorf("%s at offset %d differs; the peak is %x, want %x", name, offset, peak, wantPeak)
			}
		}
	}
}

func TestStreamedDecodingRefusesInfinity(t *testing.T) {
	for _, at := range []int{0, callValues / 2, streamValues - 1} {
		halves, base := make([]byte, 2*streamValues), make([]float32, streamValues)
		levels := AppendInt8(nil, base, base, 256)
		halves[2*at], halves[2*at+1], base[at] = 0x80, 0x7f, float32(math.Inf(1))
		_, errHalves := DecodeBF16(halves, streamValues)
		if _, errLevels := DecodeInt8(levels, base, 256); errHalves == nil || errLevels == nil {
			t.Errorf("value %d: bf16 gives %v, int8 gives %v", at, errHalves, errLevels)
		}
	}
}

func TestMixMatchesPortable(t *testing.T) {
	matchPortable(t, 400, func(r *rand.Rand) any {
		n, finite := anyLength(r), r.IntN(2) == 0
		weights, inputs := make([]float32, r.IntN(10)), [][]float32{}
		for i := range weights {
			weights[i], inputs = r.Float32(), append(inputs, edgeVector(r, n, finite))
		}
		dst, lo := edgeVector(r, n, true), r.IntN(n/8+1)
		MixRange(dst, edgeVector(r, n, finite), weights, inputs, Range{lo, n - r.IntN(n/8+1)})
		return bitsOf(dst[:cap(dst)])
	})
}

func TestMixRefusesARangeOutsideTheVectors(t *testing.T) {
	for _, r := range []Range{{-32, 32}, {0, 96}} {
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("range %v was mixed", r)
				}
			}()
			vector := func() []float32 { return make([]float32, 64, 128) }
			MixRange(vector(), vector(), []float32{1}, [][]float32{vector()}, r)
		}()
	}
}

func TestCodecsMatchPortable(t *testing.T) {
	matchPortable(t, 1000, func(r *rand.Rand) any {
		n, finite := anyLength(r), r.IntN(4) > 0
		x, base := edgeVector(r, n, finite), edgeVector(r, n, finite)
		group := []int{256, 1 + r.IntN(300), 2 * callValues}[r.IntN(3)]
		dirty := func() []byte { return slices.Repeat([]byte{0xa5}, 5*n+9)[:3] }
		halves, levels := AppendBF16(dirty(), x), AppendInt8(dirty(), x, base, group)
		results := []any{slices.Clone(halves[:cap(halves)]), slices.Clone(levels[:cap(levels)])}
		for range 2 {
			fromHalves, errHalves := DecodeBF16(halves[3:], n)
			fromLevels, errLevels := DecodeInt8(levels[3:], base, group)
			results = append(results, bitsOf(fromHalves), errHalves, bitsOf(fromLevels), errLevels)
			for range 1 + n/16 { // then frames that no encoder wrote
				halves[r.IntN(len(halves))], levels[r.IntN(len(levels))] = byte(r.Uint32()), byte(r.Uint32())
			}
		}
		return results
	})
}

func TestInt8RoundsTiesToEven(t *testing.T) {
	x := slices.Repeat([]float32{127, 0.5, 1.5, 2.5, -0.5, -1.5, -126.5, -127}, 5)
	want := slices.Repeat([]byte{127, 0, 2, 2, 0, 256 - 2, 256 - 126, 256 - 127}, 5)
	if got := AppendInt8(nil, x, make([]float32, len(x)), 256)[4:]; !slices.Equal(got, want) {
		t.Errorf("levels %v, want %v", got, want)
	}
}

func TestDecodersSeeEveryInfinity(t *testing.T) {
	const n = 3*turnValues + 5
	for i := range n {
		halves := make([]byte, 2*n)
		halves[2*i], halves[2*i+1] = 0x80, 0xff
		if _, err := DecodeBF16(halves, n); err == nil {
			t.Errorf("bf16: an infinity at %d is accepted", i)
		}
		base := make([]float32, n)
		base[i] = -math.MaxFloat32
		levels := AppendInt8(nil, base, make([]float32, n), 256)
		if _, err := DecodeInt8(levels, base, 256); err == nil {
			t.Errorf("int8: an overflow at %d is accepted", i)
		}
	}
}

func TestExpEachMatchesExp(t *testing.T) {
	for seed := range uint64(3000) {
		r := rand.New(rand.NewPCG(seed, 0))
		x, scale := make([]float64, r.IntN(40)), []float64{1e-310, 1e-9, 1, 30, 300}[r.IntN(5)]
		for i := range x {
			if x[i] = scale * r.NormFloat64(); r.IntN(50) == 0 {
				x[i] = []float64{0, math.NaN(), math.Inf(1), math.Inf(-1), -689.9, 689.9, -709, math.Ln2 / 2}[r.IntN(8)]
			}
		}
		got := slices.Clone(x)
		ExpEach(got)
		for i, v := range x {
			if want := Exp(v); math.Float64bits(got[i]) != math.Float64bits(want) {
				t.Fatalf("seed %d: e**%v is %v, want %v", seed, v, got[i], want)
			}
		}
	}
}

func TestBF16MatchesPortableForEveryHalf(t *testing.T) {
	x := make([]float32, 1<<16)
	matchPortable(t, 8, func(r *rand.Rand) any {
		for high := range x {
			low := []uint32{0, 1, 0x7fff, 0x8000, 0x8001, 0xffff}[r.IntN(6)]
			x[high] = math.Float32frombits(uint32(high)<<16 | low)
		}
		return AppendBF16(nil, x)
	})
}

func TestInt8OfANaNIsRefused(t *testing.T) {
	const n = 2*turnValues + 3
	for i := range n {
		x, base := slices.Repeat([]float32{1}, n), make([]float32, n)
		x[i] = float32(math.NaN())
		if _, err := DecodeInt8(AppendInt8(nil, x, base, 256), base, 256); err == nil {
			t.Errorf("a NaN at %d became a number", i)
		}
	}
}

func TestVectorisedBoundsEachCall(t *testing.T) {
	for _, n := range []int{0, turnValues - 1, turnValues, callValues, 2*callValues + turnValues + 1} {
		next := 0
		done := vectorised(n, func(lo, hi int) {
			if lo != next || hi <= lo || hi-lo > callValues || hi%turnValues != 0 {
				t.Errorf("%d values: range %d to %d after %d", n, lo, hi, next)
			}
			next = hi
		})
		if done != next || done > n || hasAVX2 && n-done >= turnValues {
			t.Errorf("%d values: %d are done, and the calls ended at %d", n, done, next)
		}
	}
}
