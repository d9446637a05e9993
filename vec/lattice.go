package vec

import (
	"encoding/binary"
	"hash/crc32"
	"math"
)

// Sizes and limits of the lattice code.
const (
	// LatticeValues is the number of values that share a step and a checksum.
	LatticeValues = 256
	// LatticeBytes is the size of their 4-bit codes.
	LatticeBytes = LatticeValues / 2
	// LatticeRange bounds the magnitude of a value, in steps. Beyond it, only LatticeStats.Peak is defined.
	LatticeRange = 1<<19 - 16
)

// Lattice codes values in 4 bits for a receiver whose own values are close to them (Davies et al. 2021, 2002.09268).
// The sender rounds x/step to an integer k and sends k mod 16. The receiver takes the integer with that remainder
// that is nearest to its own value. A CRC-32C of k div 16 shows whether it was right.
//
// The zero value is ready to use. It holds scratch space and is not safe for concurrent use.
type Lattice struct{ high [2 * LatticeValues]byte }

// LatticeStats describes one block.
type LatticeStats struct {
	Sum     uint32  // checksum
	Peak    float32 // of the local values, as returned by Peak
	Largest int32   // magnitude of a difference
	Squares int32   // sum of the squared differences
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Encode writes the codes of x for a step of 1/inverse, and returns Sum and Peak.
func (l *Lattice) Encode(codes *[LatticeBytes]byte, x *[LatticeValues]float32, inverse float32) LatticeStats {
	clear(codes[:])
	for i, v := range x {
		k := roundToEven(float32(v * inverse))
		putNibble(codes, i, k)
		binary.LittleEndian.PutUint16(l.high[2*i:], uint16(k>>4))
	}
	return LatticeStats{Sum: crc32.Checksum(l.high[:], castagnoli), Peak: Peak(x[:])}
}

// Diff writes the sender's values minus y, in steps from -8 to 7. The result is valid if Sum equals the sender's.
//
// A difference of less than one step becomes 0. Subtracting the others therefore never enlarges a true difference,
// wherever in its rounding interval the sender's value lies.
func (l *Lattice) Diff(diff, codes *[LatticeBytes]byte, y *[LatticeValues]float32, inverse float32) LatticeStats {
	s := LatticeStats{Peak: Peak(y[:])}
	clear(diff[:])
	for i, v := range y {
		q := float32(v * inverse)
		own := roundToEven(q)
		d := (nibble(codes, i) - own) << 28 >> 28
		binary.LittleEndian.PutUint16(l.high[2*i:], uint16((own+d)>>4))
		if t := float32(own+d) - q; t > -1 && t < 1 {
			d = 0
		}
		putNibble(diff, i, d)
		s.Largest, s.Squares = max(s.Largest, d, -d), s.Squares+d*d
	}
	s.Sum = crc32.Checksum(l.high[:], castagnoli)
	return s
}

// LatticeMeasure returns Largest and Squares of the differences that Diff wrote.
func LatticeMeasure(diff *[LatticeBytes]byte) (s LatticeStats) {
	for i := range LatticeValues {
		d := nibble(diff, i)
		s.Largest, s.Squares = max(s.Largest, d, -d), s.Squares+d*d
	}
	return s
}

// LatticeAdd adds factor times the differences that Diff wrote to x.
func LatticeAdd(x *[LatticeValues]float32, diff *[LatticeBytes]byte, factor float32) {
	for i := range x {
		x[i] += float32(factor * float32(nibble(diff, i)))
	}
}

// roundToEven is exact for magnitudes below 2^22: the addition shifts the fraction out of the significand.
func roundToEven(q float32) int32 {
	const shift = 3 << 22
	return int32(math.Float32bits(q+shift) - math.Float32bits(shift))
}

func nibble(b *[LatticeBytes]byte, i int) int32 { return int32(b[i/2]) << (28 - i%2*4) >> 28 }

func putNibble(b *[LatticeBytes]byte, i int, k int32) { b[i/2] |= byte(k&15) << (i % 2 * 4) }
