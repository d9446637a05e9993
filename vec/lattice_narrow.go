package vec

import (
	"encoding/binary"
	"hash/crc32"
	"math/bits"
)

// A narrow code leaves out the top bit of each 4-bit code. The receiver guesses that bit from its own value, which is
// right for differences from -4 to 3 steps. A checksum of the top bits then shows which guesses were wrong: the
// checksum is linear, and only the few values with the largest differences are in doubt.
const (
	// NarrowBytes is the size of the narrow codes of a group: 3 bits a value, and the checksum of the top bits.
	NarrowBytes = narrowCodeBytes + 4

	narrowCodeBytes = 3 * LatticeValues / 8
	// maxDoubts is the number of guesses that may be corrected. Each takes one bit of the checksum's strength.
	maxDoubts = 26

	// These masks select bits of the 16 nibbles of a word.
	bit0, bit2, bit3 = 0x1111111111111111, 4 * bit0, 8 * bit0
	lowBits          = 7 * bit0
)

// codeWords are the nibbles of a group, as little-endian words.
type codeWords [LatticeBytes / 8]uint64

func (w *codeWords) load(codes *nibbles) {
	for i := range w {
		w[i] = binary.LittleEndian.Uint64(codes[8*i:])
	}
}

// topSum returns the checksum of the top bits. The one of word 4q+r goes to bit r of its nibble in word q.
func (l *Lattice) topSum(w *codeWords) uint32 {
	tops := l.high[:LatticeValues/8]
	for q := range len(w) / 4 {
		four := w[4*q : 4*q+4]
		binary.LittleEndian.PutUint64(tops[8*q:], four[0]&bit3>>3|four[1]&bit3>>2|four[2]&bit3>>1|four[3]&bit3)
	}
	return crc32.Checksum(tops, castagnoli)
}

// topEffects holds the change of topSum when one top bit flips, by nibble.
var topEffects = func() (effects [LatticeValues]uint32) {
	var l Lattice
	for i := range effects {
		var w codeWords
		none := l.topSum(&w)
		w[i/16] = 8 << (i % 16 * 4)
		effects[i] = l.topSum(&w) ^ none
	}
	return effects
}()

// Narrow shortens the codes that Encode has written. Of each four words, the first three hold the low bits of the
// fourth in place of their top bits.
func (l *Lattice) Narrow(narrow *[NarrowBytes]byte, codes *[LatticeBytes]byte) {
	var w codeWords
	w.load(codes)
	for q := range len(w) / 4 {
		for r := range 3 {
			binary.LittleEndian.PutUint64(narrow[8*(3*q+r):], w[4*q+r]&lowBits|w[4*q+3]>>r&bit0<<3)
		}
	}
	binary.LittleEndian.PutUint32(narrow[narrowCodeBytes:], l.topSum(&w))
}

// Widen restores the sender's codes with the help of y, for Diff. That succeeds if no difference exceeds 5 steps and
// few exceed 2. Widen reports false if it has failed. If it fails unnoticed, the checksum of Diff differs.
func (l *Lattice) Widen(codes *[LatticeBytes]byte, narrow *[NarrowBytes]byte, y *[LatticeValues]float32,
	inverse float32,
) bool {
	var w, diffs codeWords
	l.encode(codes, y, inverse)
	w.load(codes)
	guess := func(i int, sent uint64) {
		own := w[i]
		d := ((sent | bit3) - own&lowBits) & lowBits
		w[i], diffs[i] = (own&lowBits+d)^own&bit3^d&bit2<<1, d
	}
	for q := range len(w) / 4 {
		fourth := uint64(0)
		for r := range 3 {
			sent := binary.LittleEndian.Uint64(narrow[8*(3*q+r):])
			guess(4*q+r, sent)
			fourth |= sent & bit3 >> (3 - r)
		}
		guess(4*q+3, fourth)
	}
	wrong := l.topSum(&w) ^ binary.LittleEndian.Uint32(narrow[narrowCodeBytes:])
	ok := wrong == 0 || correct(&w, &diffs, wrong)
	for i, word := range w {
		binary.LittleEndian.PutUint64(codes[8*i:], word)
	}
	return ok
}

// correct flips the top bits whose effects add up to wrong. It tries the largest 3-bit differences first.
func correct(w, diffs *codeWords, wrong uint32) bool {
	s := solver{rest: wrong}
	var doubts [maxDoubts]uint8
	count := 0
	for _, d := range [...]uint64{4, 3, 5, 2, 6, 1, 7} { // -4, 3, -3, 2, -2, 1, -1
		for i, word := range diffs {
			for equal := ^(word ^ d*bit0 + lowBits) & bit3; equal != 0; equal &= equal - 1 {
				if count == maxDoubts {
					return false
				}
				at := 16*i + bits.TrailingZeros64(equal)/4
				doubts[count] = uint8(at)
				if s.add(topEffects[at], 1<<count); s.rest == 0 {
					for ; s.used != 0; s.used &= s.used - 1 {
						at := doubts[bits.TrailingZeros32(s.used)]
						w[at/16] ^= 8 << (at % 16 * 4)
					}
					return true
				}
				count++
			}
		}
	}
	return false
}

// solver finds vectors over GF(2) that add up to a target, by Gaussian elimination. Sets of vectors are bit masks.
type solver struct {
	rest, used uint32     // the target plus the vectors in used
	rows, sets [32]uint32 // by highest bit: a sum of vectors, and which they are
}

func (s *solver) add(vector, set uint32) {
	if vector, set = s.reduce(vector, set); vector != 0 {
		top := bits.Len32(vector) - 1
		s.rows[top], s.sets[top] = vector, set
		s.rest, s.used = s.reduce(s.rest, s.used)
	}
}

// reduce adds rows to a vector until none has its highest bit.
func (s *solver) reduce(vector, set uint32) (_, _ uint32) {
	for vector != 0 {
		top := bits.Len32(vector) - 1
		if s.rows[top] == 0 {
			break
		}
		vector, set = vector^s.rows[top], set^s.sets[top]
	}
	return vector, set
}
