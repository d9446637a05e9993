// Package gradient adds vectors in the formats in which trainers submit them. Values in float32 travel as they lie in
// memory, so a big-endian machine must not use it.
package gradient

import (
	"bytes"
	"slices"

	"github.com/starling-ml/starling/internal/floats"
	"github.com/starling-ml/starling/vec"
)

// Bits is the width of a coded value: float32, bfloat16, or one of vec.AppendLevels or vec.AppendSquares.
type Bits int

// Some of the widths.
const (
	Exact   Bits = 32 // loses nothing
	Levels  Bits = 8  // the narrowest that keeps small values beside large ones
	Squares Bits = 4
)

// Block is the number of values that are coded together.
const Block = vec.LevelBlock

// Widths returns all valid widths, from the widest.
func Widths() []Bits { return []Bits{Exact, 16, Levels, Squares} }

// AtLeast returns the narrowest width that has some bits, or Exact.
func AtLeast(bits int) Bits {
	for _, b := range slices.Backward(Widths()) {
		if int(b) >= bits {
			return b
		}
	}
	return Exact
}

// Valid reports whether there is such a code.
func (b Bits) Valid() bool { return slices.Contains(Widths(), b) }

// Shape describes a vector.
type Shape struct {
	Size int `json:"size"`
	// Coded is the number of leading values that may be rounded, in whole blocks. The others are always in float32.
	Coded int `json:"coded,omitempty"`
}

// Valid reports whether the numbers fit together.
func (s Shape) Valid() bool {
	return s.Size > 0 && s.Coded >= 0 && s.Coded <= s.Size && s.Coded%Block == 0
}

// Slice returns the shape of at most count values from first on. Both are whole blocks.
func (s Shape) Slice(first, count int) Shape {
	return Shape{Size: min(count, s.Size-first), Coded: min(count, max(s.Coded-first, 0))}
}

// Bytes returns the length of the vector in a code.
func (s Shape) Bytes(bits Bits) int { return s.codedBytes(bits) + 4*(s.Size-s.Coded) }

func (s Shape) codedBytes(bits Bits) int {
	switch bits {
	case Levels:
		return s.Coded / Block * vec.LevelBytes
	case Squares:
		return s.Coded / Block * vec.SquareBytes
	}
	return s.Coded * (int(bits) / 8)
}

// Vector is a coded vector.
type Vector struct {
	Bits Bits
	Data []byte `json:"-"`
}

// Adder holds the memory for adding vectors. Each must have the length that its shape implies.
type Adder struct{ sum, term []float32 }

// Add returns the sum of some vectors in a code. A value that is not finite leaves one in the sum.
func (a *Adder) Add(s Shape, terms []Vector, bits Bits) Vector {
	a.decode(s, terms)
	coded, data := a.sum[:s.Coded], make([]byte, 0, s.Bytes(bits))
	switch {
	case bits == Exact:
		data = append(data, floats.Bytes(coded)...)
	case bits == Levels:
		data = vec.AppendLevels(data, coded)
	case bits == Squares:
		data = vec.AppendSquares(data, coded)
	case vec.Finite(coded):
		data = vec.AppendBF16(data, coded)
	default:
		data = append(data, notNumbers(s.codedBytes(bits))...)
	}
	return Vector{Bits: bits, Data: append(data, floats.Bytes(a.sum[s.Coded:])...)}
}

// Finite reports whether all values of a vector are.
func (a *Adder) Finite(s Shape, v Vector) bool {
	a.decode(s, []Vector{v})
	return vec.Finite(a.sum)
}

func (a *Adder) decode(s Shape, terms []Vector) {
	a.sum = slices.Grow(a.sum[:0], s.Size)[:s.Size]
	clear(a.sum)
	coded := a.sum[:s.Coded]
	for _, t := range terms {
		end := s.codedBytes(t.Bits)
		switch t.Bits {
		case Exact:
			a.addExact(coded, t.Data[:end])
		case Levels:
			vec.AddLevels(coded, t.Data[:end])
		case Squares:
			vec.AddSquares(coded, t.Data[:end])
		default:
			vec.Axpy(coded, 1, vec.WidenBF16(a.room(s.Coded), t.Data[:end]))
		}
		a.addExact(a.sum[s.Coded:], t.Data[end:])
	}
}

func (a *Adder) addExact(sum []float32, data []byte) {
	term := a.room(len(sum))
	copy(floats.Bytes(term), data) // data may not be aligned
	vec.Axpy(sum, 1, term)
}

func (a *Adder) room(values int) []float32 {
	a.term = slices.Grow(a.term[:0], values)
	return a.term[:values]
}

// notNumbers returns bytes that are NaN in bfloat16, which vec.AppendBF16 does not keep.
func notNumbers(size int) []byte { return bytes.Repeat([]byte{0xff}, size) }
