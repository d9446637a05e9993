//go:build !amd64 || purego

package vec

const hasAVX2 = false

func (l *Lattice) encode(codes *nibbles, x *values, inverse float32) (sum, peak uint32) {
	return l.encodeGeneric(codes, x, inverse)
}

func (l *Lattice) diff(diff, codes *nibbles, y *values, inverse float32) (sum, peak uint32) {
	return l.diffGeneric(diff, codes, y, inverse)
}

func measureNibbles(diff *nibbles) (largest, squares int32) { return measureGeneric(diff) }

func addNibbles(x *values, diff *nibbles, factor float32) { addGeneric(x, diff, factor) }

func peakBits(x []float32) uint32 { return peakGeneric(x) }
