package vec

import (
	"encoding/binary"
	"hash/crc32"
	"math"
	"math/bits"
)

// The order of nibbles suits vectors of 8 lanes: value 64g + 8j + l is nibble j of little-endian 32-bit word 8g + l.
type (
	values  = [LatticeValues]float32
	nibbles = [LatticeBytes]byte
)

const latticeWords = LatticeBytes / 4

// lane returns the values of word w, which are at multiples of 8. The kernels unroll their loops over these.
func lane(x *values, w uint) *[57]float32 { return (*[57]float32)(x[w/8*64+w%8:]) }

// roundShift rounds to even when it is added to a magnitude below 2^22: the fraction is shifted out, and the low 22
// bits of the sum hold the integer in two's complement.
const roundShift = 3 << 22

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// highLane returns the checksummed bits of word w, which are 4 bytes at each multiple of 32. Each 16 values are in the
// order 0, 8, 1, 9, ..., 7, 15.
func (l *Lattice) highLane(w uint) *[100]byte { return (*[100]byte)(l.high[w/8*128+w%8*4:]) }

// putHigh stores the checksummed bits of nibble j in a highLane.
func putHigh(high *[100]byte, j, k uint32) {
	binary.LittleEndian.PutUint16(high[j/2*32+j%2*2:], uint16(k>>4))
}

func (l *Lattice) encode(codes *nibbles, x *values, inverse float32) (sum, peak uint32) {
	if hasAVX2 {
		return encodeAVX2(&l.high, codes, x, inverse)
	}
	for w := range uint(latticeWords) {
		v, high := lane(x, w), l.highLane(w)
		code := func(j uint32) uint32 {
			k := math.Float32bits(float32(v[8*j]*inverse) + roundShift)
			putHigh(high, j, k)
			return k & 15 << (4 * j)
		}
		binary.LittleEndian.PutUint32(codes[4*w:], code(0)|code(1)|code(2)|code(3)|code(4)|code(5)|code(6)|code(7))
	}
	return crc32.Checksum(l.high[:], castagnoli), peakBits(x[:])
}

func (l *Lattice) diff(diff, codes *nibbles, y *values, inverse float32) (sum, peak uint32) {
	if hasAVX2 {
		return diffAVX2(&l.high, diff, codes, y, inverse)
	}
	for w := range uint(latticeWords) {
		v, high, word := lane(y, w), l.highLane(w), binary.LittleEndian.Uint32(codes[4*w:])
		code := func(j uint32) uint32 {
			q := float32(v[8*j] * inverse)
			own := math.Float32bits(q + roundShift)
			d := uint32(lowNibble(word>>(4*j) - own))
			putHigh(high, j, own+d)
			if math.Float32bits(float32(math.Float32frombits(own+d)-roundShift)-q)&^sign < math.Float32bits(1) {
				d = 0
			}
			return d & 15 << (4 * j)
		}
		binary.LittleEndian.PutUint32(diff[4*w:], code(0)|code(1)|code(2)|code(3)|code(4)|code(5)|code(6)|code(7))
	}
	return crc32.Checksum(l.high[:], castagnoli), peakBits(y[:])
}

// byteMeasures holds, for each pair of nibbles, the sum of their squares, and bit 16+m for each magnitude m. The
// squares of a group add up to at most 2^14.
var byteMeasures = func() (table [256]uint32) {
	for b := range table {
		lo, hi := lowNibble(uint32(b)), lowNibble(uint32(b>>4))
		table[b] = uint32(lo*lo+hi*hi) | 1<<(16+max(lo, -lo)) | 1<<(16+max(hi, -hi))
	}
	return table
}()

func measureNibbles(diff *nibbles) (largest, squares int32) {
	if hasAVX2 {
		return measureAVX2(diff)
	}
	var seen, sum uint32
	for _, b := range diff {
		seen, sum = seen|byteMeasures[b], sum+byteMeasures[b]
	}
	return int32(bits.Len32(seen >> 17)), int32(uint16(sum))
}

func addNibbles(x *values, diff *nibbles, factor float32) {
	if hasAVX2 {
		addAVX2(x, diff, factor)
		return
	}
	var moves [16]float32
	for d := range moves {
		moves[d] = float32(factor * float32(lowNibble(uint32(d))))
	}
	for w := range uint(latticeWords) {
		v, word := lane(x, w), binary.LittleEndian.Uint32(diff[4*w:])
		moved := func(j uint) float32 { return v[8*j] + moves[word>>(4*j)&15] }
		v[0], v[8], v[16], v[24] = moved(0), moved(1), moved(2), moved(3)
		v[32], v[40], v[48], v[56] = moved(4), moved(5), moved(6), moved(7)
	}
}

// lowNibble returns the low 4 bits of word as a signed number.
func lowNibble(word uint32) int32 { return int32(word) << 28 >> 28 }
