package vec

import "encoding/binary"

// LatticeMove is a change of consecutive groups of LatticeValues values. An empty one changes nothing.
type LatticeMove []LatticeGroup

// LatticeGroup holds the arguments of LatticeAdd for one group.
type LatticeGroup struct {
	Factor float32
	Diff   [LatticeBytes]byte
}

// At returns what the move adds to value i.
func (m LatticeMove) At(i int) float32 {
	if len(m) == 0 {
		return 0
	}
	g, i := &m[i/LatticeValues], i%LatticeValues
	word := binary.LittleEndian.Uint32(g.Diff[i/64*32+i%8*4:])
	return float32(g.Factor * float32(lowNibble(word>>(i/8%8*4))))
}

// Unpack writes a signed byte for each value of the group, in their order, and returns the factor on those bytes.
func (g *LatticeGroup) Unpack(to *[LatticeValues]byte) float32 {
	const words, halves, bytes, high = 0x00000000ffffffff, 0x0000ffff0000ffff, 0x00ff00ff00ff00ff, 0xf0f0f0f0f0f0f0f0
	order := binary.LittleEndian
	for part := range LatticeValues / 64 {
		in, out := (*[32]byte)(g.Diff[32*part:]), (*[64]byte)(to[64*part:])
		// Transpose 8 words of 4 bytes, so that a, b, c and d each hold one byte of every word.
		a, b := interleave(order.Uint64(in[0:]), order.Uint64(in[16:]), words, 32)
		c, d := interleave(order.Uint64(in[8:]), order.Uint64(in[24:]), words, 32)
		a, c = interleave(a, c, halves, 16)
		b, d = interleave(b, d, halves, 16)
		a, b = interleave(a, b, bytes, 8)
		c, d = interleave(c, d, bytes, 8)
		for i, pairs := range [...]uint64{a, b, c, d} {
			order.PutUint64(out[16*i:], pairs<<4&high)
			order.PutUint64(out[16*i+8:], pairs&high)
		}
	}
	return g.Factor / 16
}

// interleave returns the even fields of x and y, and their odd fields. A field has the given width in bits.
func interleave(x, y, evenFields uint64, width uint) (even, odd uint64) {
	swapped := (x>>width ^ y) & evenFields
	return x ^ swapped<<width, y ^ swapped
}
