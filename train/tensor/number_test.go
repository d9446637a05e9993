package tensor

import (
	"encoding/binary"
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/internal/test/property"
)

// halves are the types of two bytes.
var halves = map[Number]struct {
	wide   func(uint16) float32
	narrow func(float32) uint16
}{F16: {fromF16, toF16}, BF16: {fromBF16, toBF16}}

func TestEveryHalfSurvives(t *testing.T) {
	t.Parallel()
	for name, h := range halves {
		for bits := range 1 << 16 {
			half := uint16(bits)
			wide := h.wide(half)
			if wide != wide {
				if back := h.wide(h.narrow(wide)); back == back {
					t.Fatalf("%s %#04x is no number, and %v is", name, half, back)
				}
				continue
			}
			if back := h.narrow(wide); back != half {
				t.Fatalf("%s %#04x is %v and comes back as %#04x", name, half, wide, back)
			}
		}
	}
}

// No neighbour of the half that a number becomes is nearer to it.
func TestHalvesAreNearest(t *testing.T) {
	t.Parallel()
	property.Check(t, func(t *rapid.T) {
		v := rapid.Float32Range(-65504, 65504).Draw(t, "v")
		for name, h := range halves {
			half := h.narrow(v)
			off := math.Abs(float64(h.wide(half)) - float64(v))
			for _, next := range []uint16{half - 1, half + 1} {
				if math.Abs(float64(h.wide(next))-float64(v)) < off {
					t.Fatalf("%s: %v became %v, and %v is nearer", name, v, h.wide(half), h.wide(next))
				}
			}
		}
	})
}

func TestHalvesByHand(t *testing.T) {
	t.Parallel()
	for v, want := range map[float32]uint16{
		0: 0, 1: 0x3c00, -2: 0xc000, 65504: 0x7bff, 65519: 0x7bff, 65520: 0x7c00, 1e9: 0x7c00, -1e9: 0xfc00,
		1.0 / (1 << 24): 1, 1.0 / (1 << 25): 0, 1.0 / (1 << 14): 0x0400, 1 + 1.0/2048: 0x3c00, 1 + 3.0/2048: 0x3c02,
	} {
		if got := toF16(v); got != want {
			t.Errorf("%v is %#04x, want %#04x", v, got, want)
		}
	}
}

func TestNumbersInMemory(t *testing.T) {
	t.Parallel()
	x := []float32{0, 1, -2, 0.5, 1024}
	for _, n := range []Number{F64, F32, F16, BF16, I64} {
		memory := make([]byte, len(x)*n.Size())
		n.Write(memory, x)
		got := make([]float32, len(x))
		n.Read(got, memory)
		want := slices.Clone(x)
		if n == I64 {
			want[3] = 0 // to even
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: %v became %v", n, x, got)
		}
		if n.Float() == (n == I64) {
			t.Errorf("%s is a float: %t", n, n.Float())
		}
	}
	memory := make([]byte, 8)
	I64.Write(memory, []float32{-3})
	if got := int64(binary.LittleEndian.Uint64(memory)); got != -3 {
		t.Errorf("-3 in memory is %d", got)
	}
}

func TestSizesOfNumbers(t *testing.T) {
	t.Parallel()
	for n, want := range map[Number]int{
		F64: 8, F32: 4, F16: 2, BF16: 2, I64: 8, "I32": 4, "I16": 2, "U8": 1, "BOOL": 1, "F8": 0, "": 0,
	} {
		if got := n.Size(); got != want {
			t.Errorf("%q has %d bytes, want %d", n, got, want)
		}
	}
	defer func() {
		if recover() == nil {
			t.Error("memory that does not fit was read")
		}
	}()
	F32.Read(make([]float32, 2), make([]byte, 7))
}

func BenchmarkNumbersFromMemory(b *testing.B) {
	for _, n := range []Number{F32, BF16, F16} {
		b.Run(string(n), func(b *testing.B) {
			x := make([]float32, 1<<20)
			memory := make([]byte, len(x)*n.Size())
			b.SetBytes(int64(len(memory)))
			for b.Loop() {
				n.Read(x, memory)
			}
		})
	}
}
