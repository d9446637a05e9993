//go:build !purego

package vec

import "golang.org/x/sys/cpu"

//go:generate go run -C asm . -out ../kernel_amd64.s -pkg vec

var hasAVX2 = cpu.X86.HasAVX2 && cpu.X86.HasSSE42 && cpu.X86.HasPCLMULQDQ && cpu.X86.HasBMI1

const hasSSE = true

// The kernels check no bounds. Those over vectors need a positive multiple of turnValues, and no matrix may be empty.

//go:noescape
func encodeAVX2(high *[2 * LatticeValues]byte, codes *nibbles, x *values, inverse float32) (sum, peak uint32)

//go:noescape
func diffAVX2(high *[2 * LatticeValues]byte, diff, codes *nibbles, x *values, inverse float32) (sum, peak uint32)

//go:noescape
func measureAVX2(diff *nibbles) (largest, squares int32)

//go:noescape
func addAVX2(x *values, diff *nibbles, factor float32)

//go:noescape
func combineAVX2(dst, x []float32, a float32, y []float32)

//go:noescape
func moveAVX2(dst, x []float32, scale float32, from, to []float32)

//go:noescape
func mixAVX2(dst, x, weights []float32, inputs [][]float32, lo int)

//go:noescape
func keepPositiveAVX2(x, y []float32)

//go:noescape
func peakAVX2(x []float32) uint32

//go:noescape
func squaresAVX2(sums *[16]float64, x, y []float32)

//go:noescape
func encodeBF16AVX2(frame []byte, x []float32, stream bool)

//go:noescape
func decodeBF16AVX2(x []float32, frame []byte, stream bool) (peak uint32)

//go:noescape
func spreadAVX2(x, base []float32) (peak uint32)

//go:noescape
func encodeInt8AVX2(levels []byte, x, base []float32, scale float32)

//go:noescape
func decodeInt8AVX2(x, base []float32, levels []byte, scale float32, stream bool) (peak uint32)

//go:noescape
func combineBF16AVX2(dst, x []float32, frame []byte)

// The kernels of levels and squares need a positive number of whole blocks.

//go:noescape
func encodeLevelsAVX2(x []float32, frame []byte)

//go:noescape
func addLevelsAVX2(x []float32, frame []byte)

//go:noescape
func widenLevelsAVX2(x []float32, frame []byte)

//go:noescape
func encodeSquaresAVX2(x []float32, frame []byte)

//go:noescape
func addSquaresAVX2(x []float32, frame []byte)

//go:noescape
func widenSquaresAVX2(x []float32, frame []byte)

func storeFence()

//go:noescape
func markRowsAVX2(marks []uint64, a Matrix)

//go:noescape
func markColumnsAVX2(marks []uint64, a Matrix)

//go:noescape
func multiplyAVX2(c, a, b Matrix, marks []uint64)

// expAVX2 needs a positive multiple of 4 values.
//
//go:noescape
func expAVX2(x []float64) (done int)
