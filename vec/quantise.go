package vec

import (
	"encoding/binary"
	"math"
	"slices"
)

// AppendBF16 appends the values rounded to 16 bits: sign, exponent and the first seven bits of the fraction of a
// float32. Ties go to even, and overflow gives the largest finite value.
func AppendBF16(dst []byte, x []float32) []byte {
	dst, frame := extend(dst, 2*len(x))
	var done int
	filling(len(x), func(stream bool) {
		done = vectorised(len(x), func(lo, hi int) { encodeBF16AVX2(frame[2*lo:2*hi], x[lo:hi], stream) })
	})
	for i := done; i < len(x); i++ {
		binary.LittleEndian.PutUint16(frame[2*i:], toBF16(x[i]))
	}
	return dst
}

// extend lengthens dst by n bytes, which the caller must overwrite.
func extend(dst []byte, n int) (all, added []byte) {
	all = slices.Grow(dst, n)[:len(dst)+n]
	return all, all[len(dst):]
}

// DecodeBF16 returns the n values of a frame.
func DecodeBF16(frame []byte, n int) ([]float32, error) {
	if len(frame) != 2*n {
		return nil, errFrame
	}
	x := make([]float32, n)
	return finiteIf(x, decodeBF16(x, frame))
}

// WidenBF16 fills x with the values of a frame of the same length, and returns it. They need not be finite.
func WidenBF16(x []float32, frame []byte) []float32 {
	mustMatch(2*len(x), len(frame))
	decodeBF16(x, frame)
	return x
}

// CombineBF16 sets dst to x plus the values of a frame. Lengths must be equal, and dst may be x.
func CombineBF16(dst, x []float32, frame []byte) {
	mustMatch(len(dst), len(x))
	mustMatch(2*len(dst), len(frame))
	done := vectorised(len(dst), func(lo, hi int) { combineBF16AVX2(dst[lo:hi], x[lo:hi], frame[2*lo:2*hi]) })
	for i := done; i < len(dst); i++ {
		dst[i] = x[i] + fromBF16(binary.LittleEndian.Uint16(frame[2*i:]))
	}
}

func decodeBF16(x []float32, frame []byte) (peak uint32) {
	var done int
	filling(len(x), func(stream bool) {
		done = vectorised(len(x), func(lo, hi int) { peak = max(peak, decodeBF16AVX2(x[lo:hi], frame[2*lo:2*hi], stream)) })
	})
	for i := done; i < len(x); i++ {
		x[i] = fromBF16(binary.LittleEndian.Uint16(frame[2*i:]))
	}
	return max(peak, peakBits(x[done:]))
}

func toBF16(v float32) uint16 {
	bits := math.Float32bits(v)
	bits += 0x7fff + bits>>16&1
	half := uint16(bits >> 16)
	if half&0x7f80 == 0x7f80 {
		half-- // one below infinity is the largest finite value
	}
	return half
}

func fromBF16(half uint16) float32 { return math.Float32frombits(uint32(half) << 16) }

// AppendInt8 appends x - base in groups of the given size. Each group has a float32 scale, which is its largest
// difference divided by 127, and then one byte per value.
func AppendInt8(dst []byte, x, base []float32, group int) []byte {
	mustMatch(len(x), len(base))
	for lo := 0; lo < len(x); lo += group {
		dst = appendInt8Group(dst, x[lo:min(lo+group, len(x))], base[lo:])
	}
	return dst
}

func appendInt8Group(dst []byte, x, base []float32) []byte {
	var largest uint32
	done := vectorised(len(x), func(lo, hi int) { largest = max(largest, spreadAVX2(x[lo:hi], base[lo:hi])) })
	for i := done; i < len(x); i++ {
		largest = max(largest, absBits(x[i]-base[i]))
	}
	scale := math.Float32frombits(largest) / 127
	if scale > math.MaxFloat32/128 { // 127 of them must not overflow
		scale = math.MaxFloat32 / 128
	} else if scale != scale { // the payload depends on the order of operands
		scale = float32(math.NaN())
	}
	dst, levels := extend(binary.LittleEndian.AppendUint32(dst, math.Float32bits(scale)), len(x))
	if !(scale > 0) { // all equal, too close for a scale, or a NaN
		clear(levels)
		return dst
	}
	done = vectorised(len(x), func(lo, hi int) { encodeInt8AVX2(levels[lo:hi], x[lo:hi], base[lo:hi], scale) })
	for i := done; i < len(x); i++ {
		level := math.RoundToEven(float64((x[i] - base[i]) / scale))
		levels[i] = byte(int8(max(-127, min(127, level))))
	}
	return dst
}

// DecodeInt8 returns base moved by the differences of a frame.
func DecodeInt8(frame []byte, base []float32, group int) ([]float32, error) {
	groups := (len(base) + group - 1) / group
	if len(frame) != 4*groups+len(base) {
		return nil, errFrame
	}
	x := make([]float32, len(base))
	return finiteIf(x, decodeInt8(x, base, frame, group))
}

func decodeInt8(x, base []float32, frame []byte, group int) (peak uint32) {
	filling(len(x), func(stream bool) {
		for lo := 0; lo < len(x); lo += group {
			hi := min(lo+group, len(x))
			scale := math.Float32frombits(binary.LittleEndian.Uint32(frame))
			peak = max(peak, decodeInt8Block(x[lo:hi], base[lo:hi], frame[4:4+hi-lo], scale, stream))
			frame = frame[4+hi-lo:]
		}
	})
	return peak
}

func decodeInt8Block(x, base []float32, levels []byte, scale float32, stream bool) (peak uint32) {
	done := vectorised(len(x), func(lo, hi int) {
		peak = max(peak, decodeInt8AVX2(x[lo:hi], base[lo:hi], levels[lo:hi], scale, stream))
	})
	for i := done; i < len(x); i++ {
		x[i] = base[i] + float32(scale*float32(int8(levels[i])))
		peak = max(peak, absBits(x[i]))
	}
	return peak
}

// finite returns an error if x has a value that is not finite, which must not enter a mix.
func finite(x []float32) ([]float32, error) { return finiteIf(x, peakBits(x)) }

// finiteIf is finite for a vector whose peakBits are known.
func finiteIf(x []float32, peak uint32) ([]float32, error) {
	if peak > absBits(math.MaxFloat32) {
		return nil, errFrame
	}
	return x, nil
}
