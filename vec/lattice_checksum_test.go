package vec

import (
	"encoding/binary"
	"hash/crc32"
	"testing"
)

// checksumOf follows docs/reference/PROTOCOL.md for whole numbers of steps.
func checksumOf(x *values) uint32 {
	var data []byte
	for lo := 0; lo < len(x); lo += 16 {
		for i := range 16 {
			data = binary.LittleEndian.AppendUint16(data, uint16(int32(x[lo+i/2+i%2*8])>>4))
		}
	}
	return crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli))
}

// The assembly joins the checksum from parts. A CRC is linear, so single bits cover all inputs.
func TestEveryBitReachesTheChecksum(t *testing.T) {
	var l Lattice
	var codes, diff nibbles
	for i := range LatticeValues {
		for bit := 4; bit < 20; bit++ {
			var x values
			if x[i] = float32(int32(1) << bit); bit == 19 {
				x[i] = -16
			}
			want := checksumOf(&x)
			if got := l.Encode(&codes, &x, 1).Sum; got != want {
				t.Fatalf("value %d is %g: Encode gives %#x, want %#x", i, x[i], got, want)
			}
			if got := l.Diff(&diff, &codes, &x, 1).Sum; got != want {
				t.Fatalf("value %d is %g: Diff gives %#x, want %#x", i, x[i], got, want)
			}
		}
	}
}
