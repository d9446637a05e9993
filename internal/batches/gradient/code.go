package gradient

import (
	"encoding/binary"

	"github.com/starling-ml/starling/internal/floats"
	"github.com/starling-ml/starling/vec"
)

// tile is the number of values on which several kernels run in turn. They stay in the first-level cache meanwhile.
const tile = 16 * Block

// No body makes a block overflow if its head is below these: level -128 adds 0x800 to the base, and root -8 multiplies
// the unit by 64.
const (
	safeBase = 0x7f80 - 0x800
	safeUnit = 0x7f80 - 6<<7
)

// Encode writes the values in a code to dst, which has s.Bytes(bits) bytes. A value that is not finite leaves one in
// the result. Encode reports whether all values of the result are finite.
func Encode(dst []byte, s Shape, values []float32, bits Bits) (finite bool) {
	end := s.codedBytes(bits)
	coded, rest := values[:s.Coded], values[s.Coded:s.Size]
	if bits == Levels || bits == Squares {
		encode(dst[:end], coded, bits)
		finite = finiteBlocks(dst[:end], bits)
	} else if finite = encodeFloats(dst[:end], coded, bits); !finite && bits != Exact {
		fillWithNaN(dst[:end])
	}
	return encodeFloats(dst[end:s.Bytes(bits)], rest, Exact) && finite
}

// EncodeScaled is Encode after multiplying the values by a factor. All of them may be rounded.
func EncodeScaled(dst []byte, values []float32, factor float32, bits Bits) (finite bool) {
	var room [tile]float32
	finite = true
	for lo := 0; lo < len(values); lo += tile {
		size := min(tile, len(values)-lo)
		out, source := dst[bits.bytes(lo):bits.bytes(lo+size)], values[lo:][:size]
		if factor != 1 {
			scaled := room[:size]
			if inPlace, aligned := floats.View(out); aligned && bits == Exact { // Encode then only checks
				scaled = inPlace
			}
			vec.Combine(scaled, zeros[:size], factor, source)
			source = scaled
		}
		finite = Encode(out, Shape{Size: size, Coded: size}, source, bits) && finite
	}
	return finite
}

func encode(dst []byte, x []float32, bits Bits) {
	switch bits {
	case Exact:
		copy(dst, floats.Bytes(x))
	case Levels:
		vec.AppendLevels(dst[:0], x)
	case Squares:
		vec.AppendSquares(dst[:0], x)
	default:
		vec.AppendBF16(dst[:0], x)
	}
}

// encodeFloats is encode for a code without heads. It reports whether x is finite.
func encodeFloats(dst []byte, x []float32, bits Bits) (finite bool) {
	finite = true
	for lo := 0; lo < len(x); lo += tile {
		part := x[lo:min(lo+tile, len(x))]
		encode(dst[bits.bytes(lo):], part, bits)
		finite = finite && vec.Finite(part)
	}
	return finite
}

// fillWithNaN marks values in bfloat16 as not finite, which vec.AppendBF16 does not keep.
func fillWithNaN(data []byte) {
	for i := range data {
		data[i] = 0xff
	}
}

// Decode writes the values of a vector to dst, which has s.Size values.
func Decode(dst []float32, s Shape, v Vector) {
	end := s.codedBytes(v.Bits)
	decode(dst[:s.Coded], v.Data[:end], v.Bits)
	decode(dst[s.Coded:s.Size], v.Data[end:s.Bytes(v.Bits)], Exact)
}

func decode(dst []float32, data []byte, bits Bits) {
	switch bits {
	case Exact:
		copy(floats.Bytes(dst), data)
	case Levels:
		vec.WidenLevels(dst, data)
	case Squares:
		vec.WidenSquares(dst, data)
	default:
		vec.WidenBF16(dst, data)
	}
}

// Finite reports whether all values of the vector are. It may hold any bytes.
func (v Vector) Finite(s Shape) bool {
	end := s.codedBytes(v.Bits)
	if !finiteFloats(v.Data[end:s.Bytes(v.Bits)], Exact) {
		return false
	}
	if v.Bits == Levels || v.Bits == Squares {
		return finiteBlocks(v.Data[:end], v.Bits)
	}
	return finiteFloats(v.Data[:end], v.Bits)
}

// finiteBlocks reads the body of a block only if its head is close to an overflow.
func finiteBlocks(data []byte, bits Bits) bool {
	size, safe := bits.bytes(Block), uint16(safeBase)
	if bits == Squares {
		safe = safeUnit
	}
	for at := 0; at < len(data); at += size {
		if binary.LittleEndian.Uint16(data[at:]) < safe {
			continue
		}
		var block [Block]float32
		if decode(block[:], data[at:at+size], bits); !vec.Finite(block[:]) {
			return false
		}
	}
	return true
}

func finiteFloats(data []byte, bits Bits) bool {
	if x, aligned := floats.View(data); aligned && bits == Exact {
		return vec.Finite(x)
	}
	var room [tile]float32
	for size := bits.bytes(1); len(data) > 0; {
		x := room[:min(tile, len(data)/size)]
		if decode(x, data[:size*len(x)], bits); !vec.Finite(x) {
			return false
		}
		data = data[size*len(x):]
	}
	return true
}
