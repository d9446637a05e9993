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
