package vec

import (
	"encoding/binary"
	"math"
)

// LevelBlock is the number of values that share a base in the format of AppendLevels.
const LevelBlock = 128

const (
	baseBytes = 2
	signBit   = 1 << 31
)

// LevelBytes returns the size of a block whose levels have 8 or 4 bits.
func LevelBytes(bits int) int { return baseBytes + LevelBlock*bits/8 }

// levelShift returns the number of low bits of a float32 that a level lacks.
func levelShift(bits int) uint32 {
	if bits == 4 {
		return 22
	}
	return 20
}

// AppendLevels appends whole blocks of values with 8 or 4 bits for each. The levels are logarithmic, so a small value
// has the same relative error as a large one: about 3 % with 8 bits and 10 % with 4. A value becomes zero if the
// largest of its block is about 60,000 or 10 times as large. A block with a value that is not finite keeps one.
//
// A block is a base in 16 bits, followed by signed levels. With 4 bits, byte i has level i in its low half, and level
// 64 + i in its high half. Level 0 is zero. The magnitude of any other has the bits base<<16 + |level|<<shift, where
// shift is 20 or 22.
func AppendLevels(dst []byte, x []float32, bits int) []byte {
	shift, top := levelShift(bits), uint32(1)<<(bits-1)-1
	// Gradients have more small values than large ones, so rounding up from one half would lengthen them.
	rounding := uint32(7) << (shift - 4)
	for ; len(x) > 0; x = x[LevelBlock:] {
		block := (*[LevelBlock]float32)(x)
		base := max(peakBits(block[:])&^0xffff, top<<shift) - top<<shift
		var levels []byte
		dst, levels = extend(binary.LittleEndian.AppendUint16(dst, uint16(base>>16)), LevelBlock*bits/8)
		switch {
		case !hasAVX2:
			encodeLevels(levels, block, base-rounding, bits)
		case bits == 4:
			encodeLevels4AVX2(levels, block, base-rounding)
		default:
			encodeLevels8AVX2(levels, block, base-rounding)
		}
	}
	return dst
}

func encodeLevels(levels []byte, x *[LevelBlock]float32, floor uint32, bits int) {
	for i, v := range x {
		level := max(int32(absBits(v)-floor)>>levelShift(bits), 0)
		if math.Float32bits(v) >= signBit {
			level = -level
		}
		if low := i - len(levels); low >= 0 {
			levels[low] = levels[low]&0xf | byte(level)<<4
		} else {
			levels[i] = byte(level)
		}
	}
}

// AddLevels adds the values of a result of AppendLevels to x. The frame must have the length that x implies, and may
// hold any bytes.
func AddLevels(x []float32, frame []byte, bits int) {
	size := LevelBytes(bits)
	mustMatch(len(x)*size, len(frame)*LevelBlock)
	for ; len(x) > 0; x, frame = x[LevelBlock:], frame[size:] {
		block, levels := (*[LevelBlock]float32)(x), frame[baseBytes:size]
		switch base := uint32(binary.LittleEndian.Uint16(frame)) << 16; {
		case !hasAVX2:
			addLevels(block, levels, base, bits)
		case bits == 4:
			addLevels4AVX2(block, levels, base)
		default:
			addLevels8AVX2(block, levels, base)
		}
	}
}

func addLevels(x *[LevelBlock]float32, levels []byte, base uint32, bits int) {
	value := func(level int32) float32 {
		size := uint32(max(level, -level))
		return math.Float32frombits((base+size<<levelShift(bits))*min(size, 1) | uint32(level)&signBit)
	}
	for i, b := range levels {
		if bits == 4 {
			x[i] += value(int32(int8(b<<4) >> 4))
			x[len(levels)+i] += value(int32(int8(b) >> 4))
		} else {
			x[i] += value(int32(int8(b)))
		}
	}
}
