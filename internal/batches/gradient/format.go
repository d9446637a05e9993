// Package gradient codes, adds and decodes vectors in the formats in which they travel. Values in float32 travel as
// they lie in memory, so a big-endian machine must not use it.
package gradient

import (
	"slices"

	"github.com/starling-ml/starling/vec"
)

// Bits is the width of a coded value: float32, bfloat16, or one of vec.AppendLevels or vec.AppendSquares.
type Bits int

// The widths.
const (
	Exact   Bits = 32 // loses nothing
	Levels  Bits = 8  // the narrowest that keeps small values beside large ones
	Squares Bits = 4

	bfloat16 Bits = 16
)

// Block is the number of values that are coded together.
const Block = vec.LevelBlock

// Widths returns all valid widths, from the widest.
func Widths() []Bits { return []Bits{Exact, bfloat16, Levels, Squares} }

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

func (s Shape) codedBytes(bits Bits) int { return bits.bytes(s.Coded) }

// bytes returns the length of some values, which are whole blocks if the code has heads.
func (b Bits) bytes(values int) int {
	switch b {
	case Levels:
		return values / Block * vec.LevelBytes
	case Squares:
		return values / Block * vec.SquareBytes
	}
	return values * (int(b) / 8)
}

// Vector is a coded vector.
type Vector struct {
	Bits Bits
	Data []byte `json:"-"`
}
