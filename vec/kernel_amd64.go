//go:build !purego

package vec

import "golang.org/x/sys/cpu"

//go:generate go run -C asm . -out ../kernel_amd64.s -pkg vec

var hasAVX2 = cpu.X86.HasAVX2 && cpu.X86.HasSSE42

func (l *Lattice) encode(codes *nibbles, x *values, inverse float32) (sum, peak uint32) {
	if hasAVX2 {
		return encodeAVX2(&l.high, codes, x, inverse)
	}
	return l.encodeGeneric(codes, x, inverse)
}

func (l *Lattice) diff(diff, codes *nibbles, y *values, inverse float32) (sum, peak uint32) {
	if hasAVX2 {
		return diffAVX2(&l.high, diff, codes, y, inverse)
	}
	return l.diffGeneric(diff, codes, y, inverse)
}

func measureNibbles(diff *nibbles) (largest, squares int32) {
	if hasAVX2 {
		return measureAVX2(diff)
	}
	return measureGeneric(diff)
}

func addNibbles(x *values, diff *nibbles, factor float32) {
	if hasAVX2 {
		addAVX2(x, diff, factor)
		return
	}
	addGeneric(x, diff, factor)
}

// peakBits calls the kernel block by block, because assembly cannot be preempted.
func peakBits(x []float32) (peak uint32) {
	for ; hasAVX2 && len(x) >= LatticeValues; x = x[LatticeValues:] {
		peak = max(peak, peakAVX2((*values)(x)))
	}
	return max(peak, peakGeneric(x))
}

//go:noescape
func encodeAVX2(high *[2 * LatticeValues]byte, codes *nibbles, x *values, inverse float32) (sum, peak uint32)

//go:noescape
func diffAVX2(high *[2 * LatticeValues]byte, diff, codes *nibbles, x *values, inverse float32) (sum, peak uint32)

//go:noescape
func measureAVX2(diff *nibbles) (largest, squares int32)

//go:noescape
func addAVX2(x *values, diff *nibbles, factor float32)

//go:noescape
func peakAVX2(x *values) uint32
