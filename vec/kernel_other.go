//go:build !amd64 || purego

package vec

var hasAVX2 = false

const hasSSE = false

const noAVX2 = "vec: kernel called without AVX2"

func encodeAVX2(*[2 * LatticeValues]byte, *nibbles, *values, float32) (_, _ uint32) { panic(noAVX2) }

func diffAVX2(*[2 * LatticeValues]byte, *nibbles, *nibbles, *values, float32) (_, _ uint32) {
	panic(noAVX2)
}

func measureAVX2(*nibbles) (_, _ int32)                                 { panic(noAVX2) }
func addAVX2(*values, *nibbles, float32)                                { panic(noAVX2) }
func combineAVX2(_, _ []float32, _ float32, _ []float32)                { panic(noAVX2) }
func moveAVX2(_, _ []float32, _ float32, _, _ []float32)                { panic(noAVX2) }
func mixAVX2(_, _, _ []float32, _ [][]float32, _ int)                   { panic(noAVX2) }
func keepPositiveAVX2(_, _ []float32)                                   { panic(noAVX2) }
func peakAVX2([]float32) uint32                                         { panic(noAVX2) }
func squaresAVX2(*[16]float64, []float32, []float32)                    { panic(noAVX2) }
func encodeBF16AVX2([]byte, []float32, bool)                            { panic(noAVX2) }
func decodeBF16AVX2([]float32, []byte, bool) uint32                     { panic(noAVX2) }
func spreadAVX2(_, _ []float32) uint32                                  { panic(noAVX2) }
func encodeInt8AVX2(_ []byte, _, _ []float32, _ float32)                { panic(noAVX2) }
func decodeInt8AVX2(_, _ []float32, _ []byte, _ float32, _ bool) uint32 { panic(noAVX2) }
func combineBF16AVX2(_, _ []float32, _ []byte)                          { panic(noAVX2) }
func encodeLevelsAVX2([]float32, []byte)                                { panic(noAVX2) }
func addLevelsAVX2([]float32, []byte)                                   { panic(noAVX2) }
func widenLevelsAVX2([]float32, []byte)                                 { panic(noAVX2) }
func encodeSquaresAVX2([]float32, []byte)                               { panic(noAVX2) }
func addSquaresAVX2([]float32, []byte)                                  { panic(noAVX2) }
func widenSquaresAVX2([]float32, []byte)                                { panic(noAVX2) }
func storeFence()                                                       { panic(noAVX2) }
func markRowsAVX2([]uint64, Matrix)                                     { panic(noAVX2) }
func markColumnsAVX2([]uint64, Matrix)                                  { panic(noAVX2) }
func multiplyAVX2(_, _, _ Matrix, _ []uint64)                           { panic(noAVX2) }
func expAVX2([]float64) int                                             { panic(noAVX2) }
