package gradient

import (
	"bytes"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/starling-ml/starling/internal/floats"
	"github.com/starling-ml/starling/vec"
)

func TestEveryCodeKeepsTheFiguresAndAnOverflow(t *testing.T) {
	var a Adder
	shape := Shape{Size: Block + 1, Coded: Block}
	coded := func(first float64, bits Bits) Vector {
		x := make([]float32, shape.Size)
		x[0], x[Block-1], x[Block] = float32(first), -49, math.Pi
		return a.Add(shape, []Vector{{Exact, floats.Bytes(x)}}, bits)
	}
	for _, from := range Widths() {
		for _, to := range Widths() {
			sum, x := a.Add(shape, []Vector{coded(49, from), coded(49, to)}, to), make([]float32, shape.Size)
			Decode(x, shape, sum)
			if len(sum.Data) != shape.Bytes(to) || !sum.Finite(shape) ||
				x[0] != 98 || x[1] != 0 || x[Block-1] != -98 || x[Block] != 2*math.Pi {
				t.Errorf("from %d to %d bits: %v", from, to, x)
			}
			for _, overflow := range []float64{math.Inf(-1), math.NaN()} {
				if a.Add(shape, []Vector{coded(overflow, from), sum}, to).Finite(shape) {
					t.Errorf("from %d to %d bits, %v is lost", from, to, overflow)
				}
			}
		}
	}
}

// naiveSum adds whole terms to a cleared vector.
func naiveSum(s Shape, terms ...Vector) []float32 {
	sum := make([]float32, s.Size)
	addExact := func(sum []float32, data []byte) {
		term := make([]float32, len(sum))
		copy(floats.Bytes(term), data)
		vec.Axpy(sum, 1, term)
	}
	for _, t := range terms {
		coded, data := sum[:s.Coded], t.Data[:s.codedBytes(t.Bits)]
		switch t.Bits {
		case Exact:
			addExact(coded, data)
		case Levels:
			vec.AddLevels(coded, data)
		case Squares:
			vec.AddSquares(coded, data)
		default:
			vec.Axpy(coded, 1, vec.WidenBF16(make([]float32, s.Coded), data))
		}
		addExact(sum[s.Coded:], t.Data[len(data):])
	}
	return sum
}

func naiveCode(s Shape, x []float32, bits Bits) []byte {
	var data []byte
	switch coded := x[:s.Coded]; {
	case bits == Exact:
		data = slices.Clone(floats.Bytes(coded))
	case bits == Levels:
		data = vec.AppendLevels(nil, coded)
	case bits == Squares:
		data = vec.AppendSquares(nil, coded)
	case vec.Finite(coded):
		data = vec.AppendBF16(nil, coded)
	default:
		data = bytes.Repeat([]byte{0xff}, 2*s.Coded)
	}
	return append(data, floats.Bytes(x[s.Coded:])...)
}

func anyShape(r *rand.Rand) Shape {
	coded := r.IntN(3*tile/Block) * Block * min(r.IntN(5), 1)
	return Shape{Size: max(1, coded+r.IntN([]int{1, 9, 2 * tile}[r.IntN(3)])), Coded: coded}
}

func anyBits(r *rand.Rand) Bits { return Widths()[r.IntN(len(Widths()))] }

// anyValues has many negative zeros, and sometimes a value that is huge or not finite.
func anyValues(r *rand.Rand, n int) []float32 {
	x := make([]float32, n)
	for i := range x {
		x[i] = float32(r.NormFloat64()) * float32(r.IntN(2))
	}
	if r.IntN(4) == 0 {
		x[r.IntN(n)] = float32([]float64{math.NaN(), math.Inf(1), -math.MaxFloat32}[r.IntN(3)])
	}
	return x
}

// usedMemory returns bytes at any alignment that are not zero.
func usedMemory(r *rand.Rand, n int) []byte {
	offset := r.IntN(4) * r.IntN(2)
	return bytes.Repeat([]byte{0xa5}, offset+n)[offset:]
}

func TestAddMatchesTheNaiveSum(t *testing.T) {
	var a Adder
	for seed := range uint64(1000) {
		r := rand.New(rand.NewPCG(seed, 0))
		s, bits, terms := anyShape(r), anyBits(r), make([]Vector, r.IntN(4))
		for i := range terms {
			terms[i].Bits = anyBits(r)
			terms[i].Data = usedMemory(r, s.Bytes(terms[i].Bits))
			Encode(terms[i].Data, s, anyValues(r, s.Size), terms[i].Bits)
		}
		memory := usedMemory(r, s.Bytes(bits))
		a.Alloc = func(int) []byte { return memory }
		got := a.Add(s, terms, bits)
		if &got.Data[0] != &memory[0] || !bytes.Equal(got.Data, naiveCode(s, naiveSum(s, terms...), bits)) {
			t.Fatalf("seed %d: the sum of %d terms of %+v in %d bits differs", seed, len(terms), s, bits)
		}
	}
}
