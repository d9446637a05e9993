package wire

import (
	"encoding/binary"
	"math"

	"github.com/starling-ml/starling/internal/floats"
	"github.com/starling-ml/starling/vec"
)

// littleEndian is true if float32 values have the same bytes in memory as on the wire, so that no copy is needed.
var littleEndian = floats.LittleEndian()

// encodeFloats returns the encoding of values: their memory, or a copy in scratch.
func encodeFloats(scratch []byte, values []float32) []byte {
	if littleEndian {
		return floats.Bytes(values)
	}
	return appendFloats(scratch[:0], values)
}

// appendFloats appends the encoding of values.
func appendFloats(dst []byte, values []float32) []byte {
	for _, v := range values {
		dst = binary.LittleEndian.AppendUint32(dst, math.Float32bits(v))
	}
	return dst
}

// readFloats reads values by calling fill, and reports whether all are finite.
func readFloats(values []float32, fill func([]byte) error) (bool, error) {
	memory := floats.Bytes(values)
	if err := fill(memory); err != nil {
		return false, err
	}
	if !littleEndian {
		swapFloats(values)
	}
	return vec.Finite(values), nil
}

// swapFloats reverses the byte order of each value.
func swapFloats(values []float32) {
	memory := floats.Bytes(values)
	for i := range values {
		binary.BigEndian.PutUint32(memory[4*i:], binary.LittleEndian.Uint32(memory[4*i:]))
	}
}
