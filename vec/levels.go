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
	dst, frame := extend(dst, len(x)/LevelBlock*LevelBytes)
	blockwise(x, frame, LevelBytes, func(r blockRange) {
		x, frame := r.of(x, frame)
		if hasAVX2 {
			encodeLevelsAVX2(x, frame)
		} else {
			encodeLevels(x, frame)
		}
	})
	return dst
}

// blockRange is a range of values, and the range of their bytes in a frame. A kernel that received slices instead would
// force them onto the heap.
type blockRange struct{ lo, hi, from, to int }

func (r blockRange) of(x []float32, frame []byte) ([]float32, []byte) {
	return x[r.lo:r.hi], frame[r.from:r.to]
}

// blockwise calls kernel on consecutive ranges of whole blocks, each of which has some bytes in the frame. The runtime
// can preempt at the start of kernel, unless the compiler inlines it.
//
//go:noinline
func blockwise(x []float32, frame []byte, blockBytes int, kernel func(blockRange)) {
	mustMatch(len(x)/LevelBlock*LevelBlock, len(x))
	mustMatch(len(x)/LevelBlock*blockBytes, len(frame))
	for lo := 0; lo < len(x); lo += callValues {
		hi := min(lo+callValues, len(x))
		kernel(blockRange{lo, hi, lo / LevelBlock * blockBytes, hi / LevelBlock * blockBytes})
	}
}

func encodeLevels(x []float32, frame []byte) {
	for ; len(x) > 0; x, frame = x[LevelBlock:], frame[LevelBytes:] {
		block, levels := (*[LevelBlock]float32)(x), (*[LevelBlock]byte)(frame[baseBytes:])
		base := max(peakBits(block[:])&^0xffff, levelSpan) - levelSpan
		binary.LittleEndian.PutUint16(frame, uint16(base>>16))
		for i, v := range block {
			level := max(int32(absBits(v)-base+levelRounding)>>levelShift, 0)
			if math.Float32bits(v) >= signBit {
				level = -level
			}
			levels[i] = byte(level)
		}
	}
}

// AddLevels adds the values of a result of AppendLevels to x. The frame must have the length that x implies, and may
// hold any bytes.
func AddLevels(x []float32, frame []byte) {
	blockwise(x, frame, LevelBytes, func(r blockRange) {
		x, frame := r.of(x, frame)
		if hasAVX2 {
			addLevelsAVX2(x, frame)
		} else {
			addLevels(x, frame)
		}
	})
}

// WidenLevels is AddLevels for an x that counts as zero, whatever it holds.
func WidenLevels(x []float32, frame []byte) {
	blockwise(x, frame, LevelBytes, func(r blockRange) {
		x, frame := r.of(x, frame)
		if hasAVX2 {
			widenLevelsAVX2(x, frame)
		} else {
			clear(x)
			addLevels(x, frame)
		}
	})
}

func addLevels(x []float32, frame []byte) {
	for ; len(x) > 0; x, frame = x[LevelBlock:], frame[LevelBytes:] {
		block, base := (*[LevelBlock]float32)(x), uint32(binary.LittleEndian.Uint16(frame))<<16
		for i, b := range (*[LevelBlock]byte)(frame[baseBytes:]) {
			level := int32(int8(b))
			size := uint32(max(level, -level))
			block[i] += math.Float32frombits((base+size<<levelShift)*min(size, 1) | uint32(level)&signBit)
		}
	}
}
