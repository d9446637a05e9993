package gradient

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/starling-ml/starling/vec"
)

func TestEncodeAndDecodeMatchTheNaiveCode(t *testing.T) {
	for seed := range uint64(1000) {
		r := rand.New(rand.NewPCG(seed, 0))
		s, bits := anyShape(r), anyBits(r)
		x, v := anyValues(r, s.Size), Vector{bits, usedMemory(r, s.Bytes(bits))}
		finite := Encode(v.Data, s, x, bits)
		if !bytes.Equal(v.Data, naiveCode(s, x, bits)) {
			t.Fatalf("seed %d: %+v in %d bits has other bytes", seed, s, bits)
		}
		want := naiveSum(s, v)
		if finite != vec.Finite(want) || v.Finite(s) != finite || finite && !vec.Finite(x) {
			t.Fatalf("seed %d: in %d bits, Encode reports %t and Finite %t", seed, bits, finite, v.Finite(s))
		}
		Decode(x, s, v)
		if !slices.EqualFunc(x, want, func(a, b float32) bool { return a == b || math.IsNaN(float64(a+b)) && !finite }) {
			t.Fatalf("seed %d: %+v in %d bits has other values", seed, s, bits)
		}
	}
}

func TestEncodeScaledMatchesEncode(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		size, bits, factor := max(anyShape(r).Coded, Block), anyBits(r), []float32{1, 0.3, 4}[r.IntN(3)]
		s, x := Shape{Size: size, Coded: size}, anyValues(r, size)
		got, want := Vector{bits, usedMemory(r, s.Bytes(bits))}, Vector{bits, make([]byte, s.Bytes(bits))}
		finite := Encode(want.Data, s, vec.Scaled(factor, x), bits)
		if EncodeScaled(got.Data, x, factor, bits) != finite || got.Finite(s) != finite {
			t.Fatalf("seed %d: in %d bits, only one of them is finite", seed, bits)
		}
		if finite && !slices.Equal(naiveSum(s, got), naiveSum(s, want)) {
			t.Fatalf("seed %d: %d values in %d bits differ", seed, size, bits)
		}
	}
}

// The bodies have the largest values that an encoder writes, and the larger ones that only a faulty peer sends.
func TestFiniteIsRightForEveryHead(t *testing.T) {
	s := Shape{Size: Block, Coded: Block}
	for bits, bodies := range map[Bits][]byte{Levels: {0, 0x7f, 0x80}, Squares: {0, 0x77, 0x88}} {
		for _, body := range bodies {
			v := Vector{bits, bytes.Repeat([]byte{body}, s.Bytes(bits))}
			for head := range 1 << 16 {
				binary.LittleEndian.PutUint16(v.Data, uint16(head))
				if got := v.Finite(s); got != vec.Finite(naiveSum(s, v)) {
					t.Fatalf("%d bits, head %#x and body %#x: got %t", bits, head, body, got)
				}
			}
		}
	}
}

// operations returns each use of a code on a vector.
func operations(s Shape, bits Bits) map[string]func() {
	r, x, decoded := rand.New(rand.NewPCG(1, 0)), make([]float32, s.Size), make([]float32, s.Size)
	for i := range x {
		x[i] = float32(r.NormFloat64())
	}
	terms, result := make([]Vector, 2), make([]byte, s.Bytes(bits))
	for i := range terms {
		terms[i] = Vector{bits, make([]byte, s.Bytes(bits))}
		Encode(terms[i].Data, s, x, bits)
	}
	a := Adder{Alloc: func(int) []byte { return result }}
	return map[string]func(){
		"encode":  func() { Encode(result, s, x, bits) },
		"scale":   func() { EncodeScaled(result, x[:s.Coded], 0.5, bits) },
		"decode":  func() { Decode(decoded, s, terms[0]) },
		"finite":  func() { terms[0].Finite(s) },
		"add-two": func() { a.Add(s, terms, bits) },
	}
}

func TestNothingAllocates(t *testing.T) {
	for _, bits := range Widths() {
		for name, run := range operations(Shape{Size: tile + 2*Block, Coded: tile + Block}, bits) {
			if n := testing.AllocsPerRun(10, run); n > 0 {
				t.Errorf("%s in %d bits allocates %v times", name, bits, n)
			}
		}
	}
}

// BenchmarkChunk measures a chunk that is in the cache.
func BenchmarkChunk(b *testing.B) {
	s := Shape{Size: 1 << 16, Coded: 1 << 16}
	for _, bits := range Widths() {
		all := operations(s, bits)
		for _, name := range []string{"encode", "decode", "finite", "add-two"} {
			b.Run(fmt.Sprintf("bits=%d/%s", bits, name), func(b *testing.B) {
				for b.Loop() {
					all[name]()
				}
				b.ReportMetric(float64(b.Elapsed())/float64(b.N*s.Size), "ns/value")
			})
		}
	}
}
