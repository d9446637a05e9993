package vec

import "testing"

func TestAllFormsOfAMoveAddTheSame(t *testing.T) {
	for at := range LatticeBytes {
		for _, pair := range []byte{0x78, 0x1f, 0x93} {
			m := LatticeMove{{}, {Factor: -0.3}}
			m[1].Diff[at] = pair
			var want [LatticeValues]float32
			var codes [LatticeValues]byte
			LatticeAdd(&want, &m[1].Diff, m[1].Factor)
			factor := m[1].Unpack(&codes)
			for i, v := range want {
				if single, unpacked := m.At(LatticeValues+i), factor*float32(int8(codes[i])); single != v || unpacked != v {
					t.Fatalf("byte %d is %#x: value %d moves by %v and %v, want %v", at, pair, i, single, unpacked, v)
				}
			}
		}
	}
}

func BenchmarkUnpack(b *testing.B) {
	m, codes := make(LatticeMove, 1024), make([][LatticeValues]byte, 1024)
	b.SetBytes(int64(len(m) * LatticeValues))
	for b.Loop() {
		for g := range m {
			m[g].Unpack(&codes[g])
		}
	}
}
