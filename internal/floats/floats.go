// Package floats gives access to the memory of vectors, so that they are sent and hashed without a copy.
package floats

import (
	"encoding/binary"
	"unsafe"
)

// LittleEndian reports whether values have the same bytes in memory as on the wire.
func LittleEndian() bool { return binary.NativeEndian.Uint16([]byte{1, 0}) == 1 }

// Bytes returns the memory of values.
func Bytes(values []float32) []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(values))), 4*len(values))
}

// View returns the values that lie in data, unless it is not aligned for them.
func View(data []byte) (values []float32, aligned bool) {
	first := unsafe.Pointer(unsafe.SliceData(data))
	if uintptr(first)%unsafe.Alignof(float32(0)) != 0 {
		return nil, false
	}
	return unsafe.Slice((*float32)(first), len(data)/4), true
}
