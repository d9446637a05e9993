package tensor

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func everyKind() Layout {
	specs := []Spec{
		{Shape: []int{16}, Type: F32},
		{Shape: []int{5}, Type: F32},
		{Shape: []int{3}, Type: I64, Policy: Maximum},
		{Shape: []int{3}, Type: "U8", Policy: Keep},
	}
	for _, n := range []Number{F32, F64, BF16, F16} {
		for _, p := range []Policy{Average, Frozen, Variance} {
			specs = append(specs, Spec{Shape: []int{3, 367}, Type: n, Policy: p})
		}
	}
	return NewLayout(specs)
}

func TestWindowAgreesWithWholeVectors(t *testing.T) {
	t.Parallel()
	const seed = 1
	l, random := everyKind(), rand.New(rand.NewPCG(seed, 0))
	w, got, want := NewWindow(l, seed), make([]byte, l.Bytes), make([]byte, l.Bytes)
	for range 300 {
		lo := random.IntN(1 + random.IntN(l.Params)>>random.IntN(10))
		hi := lo + random.IntN(l.Params-lo+1)>>random.IntN(10)
		spans, vector := w.AppendSpans(nil, lo, hi), l.Read(want, nil)
		x := w.Read(got, spans)
		if !slices.Equal(x, vector[lo:hi]) {
			t.Fatalf("seed %d: Read of [%d, %d) differs", seed, lo, hi)
		}
		for i := range x {
			x[i] = float32(random.IntN(31)-15) / 4 // exact in every type, and so is its square
		}
		copy(vector[lo:], x)
		w.Write(got, spans, x)
		if l.Write(want, vector); !bytes.Equal(got, want) {
			t.Fatalf("seed %d: Write of [%d, %d) differs", seed, lo, hi)
		}
	}
}

func TestWindowKeepsUnchangedBits(t *testing.T) {
	t.Parallel()
	l := everyKind()
	w, buffer := NewWindow(l, 1), make([]byte, l.Bytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(buffer)
	for i, s := range l.Specs {
		if s.Policy == Variance {
			s.Type.Write(l.Of(i, buffer), slices.Repeat([]float32{2.25}, s.Size()))
		}
	}
	before, spans := bytes.Clone(buffer), w.AppendSpans(nil, 0, l.Params)
	if w.Write(buffer, spans, w.Read(buffer, spans)); !bytes.Equal(buffer, before) {
		t.Error("writing what was read changed the buffer")
	}
	if x := w.Read(buffer, w.AppendSpans(nil, 2, 20)); &x[0] != &floatsOf(buffer)[2] {
		t.Error("two contiguous F32 tensors were copied")
	}
}

func TestEqualDeviationsGiveEqualVariances(t *testing.T) {
	t.Parallel()
	l := NewLayout([]Spec{{Shape: []int{2}, Type: F32, Policy: Variance}})
	w, buffer := NewWindow(l, 1), make([]byte, l.Bytes)
	F32.Write(l.Of(0, buffer), []float32{1, math.Nextafter32(1, 2)})
	spans := w.AppendSpans(nil, 0, l.Params)
	if w.Write(buffer, spans, w.Read(buffer, spans)); !slices.Equal(floatsOf(buffer)[:2], []float32{1, 1}) {
		t.Errorf("variances %v", floatsOf(buffer)[:2])
	}
}

func TestWindowPreservesSmallMoves(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		number           Number
		from, move, want float32
	}{
		{BF16, 1, 1e-3, 1e-3},
		{BF16, -1, 5e-4, 5e-4},
		{F16, -3, -2e-4, -2e-4},
		{F16, 0, 1e-8, 1e-8},
		{F16, 1.0 / (1 << 14), -1e-8, -1e-8},
		{F16, 65504, 1e6, 0},
		{BF16, fromBF16(0xff7f), -1e36, 0},
	} {
		l := NewLayout([]Spec{{Shape: []int{50000}, Type: c.number}})
		var buffers [2][]byte
		for i := range buffers {
			w := NewWindow(l, 1)
			buffers[i] = make([]byte, l.Bytes)
			w.Write(buffers[i], w.AppendSpans(nil, 0, l.Params), slices.Repeat([]float32{c.from + c.move}, l.Params))
		}
		mean := 0.0
		for _, v := range l.Read(buffers[0], nil) {
			mean += float64(v-c.from) / float64(l.Params)
		}
		if !(math.Abs(mean-float64(c.want)) <= math.Abs(float64(c.want))/20) || !bytes.Equal(buffers[0], buffers[1]) {
			t.Errorf("%+v: the mean move is %g, or one seed gave two results", c, mean)
		}
	}
}

// Write draws one random number for each changed half, in order.
func TestWindowMatchesScalarRounding(t *testing.T) {
	t.Parallel()
	const seed, count = 1, 1<<16 + 7
	for n, dither := range map[Number]func(float32, uint16) uint16{BF16: ditherBF16, F16: ditherF16} {
		l := NewLayout([]Spec{{Shape: []int{count}, Type: n}})
		w, got := NewWindow(l, seed), make([]byte, l.Bytes)
		for i := range count {
			binary.LittleEndian.PutUint16(got[2*i:], uint16(i))
		}
		want, spans := bytes.Clone(got), w.AppendSpans(nil, 0, count)
		x, noise, random := w.Read(got, spans), rand.NewPCG(seed, 0), rand.New(rand.NewPCG(seed, 1))
		for i, v := range x {
			if math.Float32bits(v) != math.Float32bits(halves[n].wide(uint16(i))) {
				t.Fatalf("%s %#04x was read as %v", n, i, v)
			}
			if random.IntN(4) < i/1024%5 { // from none to all of a part
				x[i] = math.Float32frombits(math.Float32bits(v) ^ (random.Uint32()>>random.IntN(32) | 1))
				binary.LittleEndian.PutUint16(want[2*i:], dither(x[i], uint16(noise.Uint64())))
			}
		}
		if w.Write(got, spans, x); !bytes.Equal(got, want) {
			t.Errorf("seed %d: Write of %s differs", seed, n)
		}
	}
}

// BenchmarkWindow reads a fragment, and writes it with a random half of its values changed, as an exchange does.
func BenchmarkWindow(b *testing.B) {
	for _, n := range []Number{F32, BF16, F16} {
		l, random := NewLayout([]Spec{{Shape: []int{1 << 18}, Type: n}}), rand.New(rand.NewPCG(1, 0))
		w, buffer, x := NewWindow(l, 1), make([]byte, l.Bytes), make([]float32, l.Params)
		for i := range x {
			x[i] = float32(0.02 * random.NormFloat64())
		}
		n.Write(buffer, x)
		for i, v := range l.Read(buffer, nil) {
			x[i] = v + float32(random.IntN(2))/1e4
		}
		spans := w.AppendSpans(nil, 0, l.Params)
		b.Run(string(n)+"/read", func(b *testing.B) {
			for b.Loop() {
				w.Read(buffer, spans)
			}
		})
		b.Run(string(n)+"/write", func(b *testing.B) {
			for b.Loop() {
				w.Write(buffer, spans, x)
			}
		})
	}
}
