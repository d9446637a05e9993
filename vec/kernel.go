package vec

import (
	"encoding/binary"
	"hash/crc32"
	"math"
)

// The portable kernels define the results; those in assembly give the same bits.
//
// The order of nibbles suits vectors of 8 lanes: value 64g + 8j + l is nibble j of little-endian 32-bit word 8g + l.
type (
	values  = [LatticeValues]float32
	nibbles = [LatticeBytes]byte
)

const latticeWords = LatticeBytes / 4

// valueAt returns the index of the value in nibble j of word w.
func valueAt(w, j uint) uint8 { return uint8(w/8*64 + 8*j + w%8) }

// roundShift rounds to even when it is added to a magnitude below 2^22: the fraction is shifted out, and the low 22
// bits of the sum hold the integer in two's complement.
const roundShift = 3 << 22

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// putHigh stores the checksummed bits of value i. Each 16 values are in the order 0, 8, 1, 9, ..., 7, 15.
func (l *Lattice) putHigh(i uint8, k uint32) {
	binary.LittleEndian.PutUint16(l.high[2*uint(i&^15|i&7<<1|i>>3&1):], uint16(k>>4))
}

func (l *Lattice) encodeGeneric(codes *nibbles, x *values, inverse float32) (sum, peak uint32) {
	for w := range uint(latticeWords) {
		var word uint32
		for j := range uint(8) {
			i := valueAt(w, j)
			k := math.Float32bits(float32(x[i]*inverse) + roundShift)
			l.putHigh(i, k)
			word = word>>4 | k<<28
		}
		binary.LittleEndian.PutUint32(codes[4*w:], word)
	}
	return crc32.Checksum(l.high[:], castagnoli), peakGeneric(x[:])
}

func (l *Lattice) diffGeneric(diff, codes *nibbles, y *values, inverse float32) (sum, peak uint32) {
	for w := range uint(latticeWords) {
		word := binary.LittleEndian.Uint32(codes[4*w:]) // codes leave at the bottom, differences enter at the top
		for j := range uint(8) {
			i := valueAt(w, j)
			q := float32(y[i] * inverse)
			own := math.Float32bits(q + roundShift)
			d := uint32(lowNibble(word - own))
			l.putHigh(i, own+d)
			if math.Float32bits(float32(math.Float32frombits(own+d)-roundShift)-q)&^sign < math.Float32bits(1) {
				d = 0
			}
			word = word>>4 | d<<28
		}
		binary.LittleEndian.PutUint32(diff[4*w:], word)
	}
	return crc32.Checksum(l.high[:], castagnoli), peakGeneric(y[:])
}

func measureGeneric(diff *nibbles) (largest, squares int32) {
	for _, b := range diff {
		lo, hi := lowNibble(uint32(b)), lowNibble(uint32(b>>4))
		largest, squares = max(largest, max(lo, -lo, hi, -hi)), squares+lo*lo+hi*hi
	}
	return largest, squares
}

func addGeneric(x *values, diff *nibbles, factor float32) {
	for w := range uint(latticeWords) {
		word := binary.LittleEndian.Uint32(diff[4*w:])
		for j := range uint(8) {
			x[valueAt(w, j)] += float32(factor * float32(lowNibble(word)))
			word >>= 4
		}
	}
}

func peakGeneric(x []float32) (peak uint32) {
	for _, v := range x {
		peak = max(peak, math.Float32bits(v)&^sign)
	}
	return peak
}

// lowNibble returns the low 4 bits of word as a signed number.
func lowNibble(word uint32) int32 { return int32(word) << 28 >> 28 }
