// Package tensor describes a model's tensors in memory and in files: their names, shapes and element types, and how
// each is averaged between peers.
package tensor

import (
	"encoding/binary"
	"fmt"
	"math"
	"sync"
	"unsafe"
)

// Number is an element type, named as in safetensors files. All are little-endian.
type Number string

// Element types.
const (
	F64  Number = "F64"
	F32  Number = "F32"
	F16  Number = "F16" // IEEE half precision
	BF16 Number = "BF16"
	I64  Number = "I64"
)

// Size returns the size of one element in bytes, or 0 for an unknown type. Read and Write support only the types that
// have a constant in this package.
func (n Number) Size() int {
	switch n {
	case F64, I64, "U64":
		return 8
	case F32, "I32", "U32":
		return 4
	case F16, BF16, "I16", "U16":
		return 2
	case "I8", "U8", "BOOL":
		return 1
	}
	return 0
}

// Float reports whether n is a floating-point type.
func (n Number) Float() bool { return n == F64 || n == F32 || n == F16 || n == BF16 }

var littleEndian = binary.NativeEndian.Uint16([]byte{1, 0}) == 1

// Read fills dst with the numbers in memory, each rounded to a float32.
func (n Number) Read(dst []float32, memory []byte) {
	mustFit(len(dst)*n.Size(), memory)
	order := binary.LittleEndian
	switch n {
	case F32:
		if littleEndian {
			copy(bytesOf(dst), memory)
			return
		}
		for i := range dst {
			dst[i] = math.Float32frombits(order.Uint32(memory[4*i:]))
		}
	case BF16:
		readBF16(dst, memory)
	case F16:
		readF16(dst, memory)
	case F64:
		for i := range dst {
			dst[i] = float32(math.Float64frombits(order.Uint64(memory[8*i:])))
		}
	case I64:
		for i := range dst {
			dst[i] = float32(int64(order.Uint64(memory[8*i:])))
		}
	default:
		panic(fmt.Sprintf("tensor: numbers of type %s are not read", n))
	}
}

// Write writes x to memory, rounding to nearest with ties to even.
func (n Number) Write(memory []byte, x []float32) {
	mustFit(len(x)*n.Size(), memory)
	order := binary.LittleEndian
	switch n {
	case F32:
		if littleEndian {
			copy(memory, bytesOf(x))
			return
		}
		for i, v := range x {
			order.PutUint32(memory[4*i:], math.Float32bits(v))
		}
	case BF16:
		for i, v := range x {
			order.PutUint16(memory[2*i:], toBF16(v))
		}
	case F16:
		for i, v := range x {
			order.PutUint16(memory[2*i:], toF16(v))
		}
	case F64:
		for i, v := range x {
			order.PutUint64(memory[8*i:], math.Float64bits(float64(v)))
		}
	case I64:
		for i, v := range x {
			order.PutUint64(memory[8*i:], uint64(int64(math.RoundToEven(float64(v)))))
		}
	default:
		panic(fmt.Sprintf("tensor: numbers of type %s are not written", n))
	}
}

func readBF16(dst []float32, memory []byte) {
	i := 0
	for ; i+8 <= len(dst); i += 8 {
		x, m := (*[8]float32)(dst[i:i+8]), (*[16]byte)(memory[2*i:2*i+16])
		at := func(j int) float32 { return fromBF16(binary.LittleEndian.Uint16(m[2*j:])) }
		x[0], x[1], x[2], x[3] = at(0), at(1), at(2), at(3)
		x[4], x[5], x[6], x[7] = at(4), at(5), at(6), at(7)
	}
	for ; i < len(dst); i++ {
		dst[i] = fromBF16(binary.LittleEndian.Uint16(memory[2*i:]))
	}
}

// f16Table returns fromF16 of every value.
var f16Table = sync.OnceValue(func() *[1 << 16]float32 {
	table := new([1 << 16]float32)
	for half := range table {
		table[half] = fromF16(uint16(half))
	}
	return table
})

func readF16(dst []float32, memory []byte) {
	i, table := 0, f16Table()
	for ; i+8 <= len(dst); i += 8 {
		x, m := (*[8]float32)(dst[i:i+8]), (*[16]byte)(memory[2*i:2*i+16])
		at := func(j int) float32 { return table[binary.LittleEndian.Uint16(m[2*j:])] }
		x[0], x[1], x[2], x[3] = at(0), at(1), at(2), at(3)
		x[4], x[5], x[6], x[7] = at(4), at(5), at(6), at(7)
	}
	for ; i < len(dst); i++ {
		dst[i] = table[binary.LittleEndian.Uint16(memory[2*i:])]
	}
}

// bytesOf returns the memory of values without copying it.
func bytesOf(values []float32) []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(values))), 4*len(values))
}

// floatsOf reinterprets memory as float32 values in the machine's byte order.
func floatsOf(memory []byte) []float32 {
	return unsafe.Slice((*float32)(unsafe.Pointer(unsafe.SliceData(memory))), len(memory)/4)
}

// fromF16 widens a half precision number: 1 bit of sign, 5 of exponent, 10 of fraction.
func fromF16(half uint16) float32 {
	sign, exponent, fraction := uint32(half>>15)<<31, uint32(half>>10)&31, uint32(half)&1023
	switch exponent {
	case 0: // fraction x 2^-24, exactly
		return math.Float32frombits(sign | math.Float32bits(float32(fraction)/(1<<24)))
	case 31:
		return math.Float32frombits(sign | 255<<23 | fraction<<13)
	}
	return math.Float32frombits(sign | (exponent+127-15)<<23 | fraction<<13)
}

// toF16 rounds to half precision. Overflow gives infinity.
func toF16(v float32) uint16 {
	bits := math.Float32bits(v)
	sign, size := uint16(bits>>31)<<15, math.Float32frombits(bits&^(1<<31))
	switch {
	case v != v:
		return sign | 31<<10 | 512
	case size >= 65520: // halfway between the largest finite value and 2^16
		return sign | 31<<10
	case size < 1.0/(1<<14): // subnormal: multiples of 2^-24
		return sign | uint16(math.RoundToEven(float64(size)*(1<<24)))
	}
	bits &^= 1 << 31
	bits += 1<<12 - 1 + bits>>13&1 // round to nearest even; a carry correctly increments the exponent
	return sign | uint16(bits>>13-(127-15)<<10)
}

func fromBF16(half uint16) float32 { return math.Float32frombits(uint32(half) << 16) }

// toBF16 rounds to bfloat16, the upper half of a float32. Overflow gives infinity.
func toBF16(v float32) uint16 {
	bits := math.Float32bits(v)
	if v != v {
		return uint16(bits>>16) | 64 // rounding could turn a NaN into infinity
	}
	return uint16((bits + 1<<15 - 1 + bits>>16&1) >> 16)
}

// mustFit panics if memory has the wrong length, which is a bug in the caller.
func mustFit(want int, memory []byte) {
	if want != len(memory) {
		panic(fmt.Sprintf("tensor: %d bytes of memory for %d bytes of numbers", len(memory), want))
	}
}
