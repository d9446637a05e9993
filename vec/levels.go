package vec

import (
	"encoding/binary"
	"math"
)

// A block of AppendLevels has LevelBlock values in LevelBytes bytes.
const (
	LevelBlock = 128
	LevelBytes = baseBytes + LevelBlock
)

const (
	baseBytes  = 2
	signBit    = 1 << 31
	levelShift = 20 // the low bits of a float32 that a level lacks
	levelSpan  = math.MaxInt8 << levelShift
	// Gradients have more small values than large ones, so rounding up from one half would lengthen them.
	levelRounding = 7 << levelShift / 16
)

// AppendLevels appends whole blocks of values with one byte for each. The levels are logarithmic, so a small value has
// the same relative error as a large one, about 3 %. A value becomes zero if the largest of its block is about 60,000
// times as large. A block with a value that is not finite keeps one.
//
// A block is a base in 16 bits, followed by signed levels. Level 0 is zero. The magnitude of any other has the bits
// base<<16 + |level|<<20.
func AppendLevels(dst []byte, x []float32) []byte {
	for ; len(x) > 0; x = x[LevelBlock:] {
		block := (*[LevelBlock]float32)(x)
		base := max(peakBits(block[:])&^0xffff, levelSpan) - levelSpan
		var levels []byte
		dst, levels = extend(binary.LittleEndian.AppendUint16(dst, uint16(base>>16)), LevelBlock)
		if hasAVX2 {
			encodeLevelsAVX2(levels, block, base-levelRounding)
		} else {
			encodeLevels(levels, block, base-levelRounding)
		}
	}
	return dst
}

func encodeLevels(levels []byte, x *[LevelBlock]float32, floor uint32) {
	for i, v := range x {
		level := max(int32(absBits(v)-floor)>>levelShift, 0)
		if math.Float32bits(v) >= signBit {
			level = -level
		}
		levels[i] = byte(level)
	}
}

// AddLevels adds the values of a result of AppendLevels to x. The frame must have the length that x implies, and may
// hold any bytes.
func AddLevels(x []float32, frame []byte) {
	mustMatch(len(x)*LevelBytes, len(frame)*LevelBlock)
	for ; len(x) > 0; x, frame = x[LevelBlock:], frame[LevelBytes:] {
		block, base := (*[LevelBlock]float32)(x), uint32(binary.LittleEndian.Uint16(frame))<<16
		if hasAVX2 {
			addLevelsAVX2(block, frame[baseBytes:LevelBytes], base)
		} else {
			addLevels(block, frame[baseBytes:LevelBytes], base)
		}
	}
}

func addLevels(x *[LevelBlock]float32, levels []byte, base uint32) {
	for i, b := range levels {
		level := int32(int8(b))
		size := uint32(max(level, -level))
		x[i] += math.Float32frombits((base+size<<levelShift)*min(size, 1) | uint32(level)&signBit)
	}
}
