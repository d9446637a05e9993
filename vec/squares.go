package vec

import (
	"encoding/binary"
	"math"
)

// SquareBytes is the length of a block of AppendSquares, which has LevelBlock values.
const SquareBytes = baseBytes + halfBlock

const (
	halfBlock = LevelBlock / 2
	topSquare = 7 * 7
	minUnit   = 0x1p-124 // a quarter of it is not subnormal

	infiniteUnit = 0x7f80
)

// AppendSquares appends whole blocks of values with four bits for each. Their magnitudes are squares: 0, 1, 4 and so on
// up to 49 units, which is the largest of the block. Normally distributed values then have an error of about 12 %. A
// value becomes zero if the largest is 200 times as large. A block with a value that is not finite keeps one.
//
// A block is the unit in bfloat16, followed by signed roots. Byte i has root i in its low bits, and root i+64 above.
func AppendSquares(dst []byte, x []float32) []byte {
	dst, frame := extend(dst, len(x)/LevelBlock*SquareBytes)
	blockwise(x, frame, SquareBytes, func(r blockRange) {
		x, frame := r.of(x, frame)
		if hasAVX2 {
			encodeSquaresAVX2(x, frame)
		} else {
			encodeSquares(x, frame)
		}
	})
	return dst
}

func encodeSquares(x []float32, frame []byte) {
	for ; len(x) > 0; x, frame = x[LevelBlock:], frame[SquareBytes:] {
		block, roots := (*[LevelBlock]float32)(x), (*[halfBlock]byte)(frame[baseBytes:])
		unit := unitOf(block)
		binary.LittleEndian.PutUint16(frame, unit)
		if unit == infiniteUnit {
			clear(roots[:])
			continue
		}
		perQuarter := 4 / fromBF16(unit)
		for i := range roots {
			roots[i] = rootOf(block[i], perQuarter) | rootOf(block[i+halfBlock], perQuarter)<<4
		}
	}
}

func unitOf(block *[LevelBlock]float32) uint16 {
	peak := peakBits(block[:])
	if peak >= infiniteUnit<<16 {
		return infiniteUnit
	}
	return toBF16(max(math.Float32frombits(peak)/topSquare, minUnit))
}

// nearestRoots holds the four bits for each number of quarter units, and then for each negative one. The values
// half-way between two roots are whole quarters.
var nearestRoots = func() (roots [2][256]byte) {
	for quarters := range roots[0] {
		root := byte(math.Sqrt(float64(quarters))+1) / 2
		roots[0][quarters] = root
		roots[1][quarters] = -root & 0xf
	}
	return roots
}()

func rootOf(v, perQuarter float32) byte {
	return nearestRoots[math.Float32bits(v)>>31][byte(int32(math.Float32frombits(absBits(v))*perQuarter))]
}

// signedSquares holds the value of each root in units.
var signedSquares = [16]float32{0, 1, 4, 9, 16, 25, 36, 49, -64, -49, -36, -25, -16, -9, -4, -1}

// AddSquares adds the values of a result of AppendSquares to x. The frame must have the length that x implies, and may
// hold any bytes.
func AddSquares(x []float32, frame []byte) {
	blockwise(x, frame, SquareBytes, func(r blockRange) {
		x, frame := r.of(x, frame)
		if hasAVX2 {
			addSquaresAVX2(x, frame)
		} else {
			addSquares(x, frame)
		}
	})
}

// WidenSquares is AddSquares for an x that counts as zero, whatever it holds.
func WidenSquares(x []float32, frame []byte) {
	blockwise(x, frame, SquareBytes, func(r blockRange) {
		x, frame := r.of(x, frame)
		if hasAVX2 {
			widenSquaresAVX2(x, frame)
		} else {
			clear(x)
			addSquares(x, frame)
		}
	})
}

func addSquares(x []float32, frame []byte) {
	for ; len(x) > 0; x, frame = x[LevelBlock:], frame[SquareBytes:] {
		block, unit := (*[LevelBlock]float32)(x), fromBF16(binary.LittleEndian.Uint16(frame))
		var values [len(signedSquares)]float32
		for i, square := range signedSquares {
			values[i] = square * unit
		}
		for i, roots := range (*[halfBlock]byte)(frame[baseBytes:]) {
			block[i] += values[roots&0xf]
			block[i+halfBlock] += values[roots>>4]
		}
	}
}
