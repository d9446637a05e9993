package gradient

import (
	"math"
	"testing"

	"github.com/starling-ml/starling/internal/floats"
)

func TestEveryCodeKeepsTheFiguresAndAnOverflow(t *testing.T) {
	var a Adder
	shape := Shape{Size: Block + 1, Coded: Block}
	coded := func(first float64, bits Bits) Vector {
		x := make([]float32, shape.Size)
		x[0], x[Block-1], x[Block] = float32(first), -49, math.Pi
		return a.Add(shape, []Vector{{Exact, floats.Bytes(x)}}, bits)
	}
	for _, from := range Widths() {
		for _, to := range Widths() {
			sum := a.Add(shape, []Vector{coded(49, from), coded(49, to)}, to)
			if len(sum.Data) != shape.Bytes(to) || !a.Finite(shape, sum) ||
				a.sum[0] != 98 || a.sum[1] != 0 || a.sum[Block-1] != -98 || a.sum[Block] != 2*math.Pi {
				t.Errorf("from %d to %d bits: %v", from, to, a.sum)
			}
			for _, overflow := range []float64{math.Inf(-1), math.NaN()} {
				if a.Finite(shape, a.Add(shape, []Vector{coded(overflow, from), sum}, to)) {
					t.Errorf("from %d to %d bits, %v is lost", from, to, overflow)
				}
			}
		}
	}
}
