package main

import (
	"fmt"

	. "github.com/mmcloughlin/avo/build"
	. "github.com/mmcloughlin/avo/operand"
	. "github.com/mmcloughlin/avo/reg"
)

// panelVectors is the largest width of a panel; see panelCols in package vec.
const panelVectors = 8

// product emits one loop for each number of vectors in a row. The last vector ends with the row, and overlaps the one
// before it unless cols is a multiple of 8. Both then compute the same bits for the columns that they share.
func product() {
	TEXT("productAVX2", NOSPLIT, "func(c []float32, stride, cols int, panel []float32, terms []uint64)")
	k := productKernel{
		c: slice("c"), panel: slice("panel"), terms: slice("terms"), term: GP64(),
		stride: Load(Param("stride"), GP64()), cols: Load(Param("cols"), GP64()),
		count: Load(Param("terms").Len(), GP64()),
	}
	XORQ(k.term, k.term)
	for vectors := panelVectors; vectors > 0; vectors-- {
		narrower := fmt.Sprint("below", vectors)
		CMPQ(k.cols, U8(8*(vectors-1)))
		JLE(LabelRef(narrower))
		k.loop(vectors)
		leave()
		Label(narrower)
	}
	RET()
}

type productKernel struct {
	c, panel, terms           Mem
	stride, cols, count, term Register
}

func (k productKernel) loop(vectors int) {
	row, term, test := fmt.Sprint("row", vectors), fmt.Sprint("term", vectors), fmt.Sprint("test", vectors)
	vector := func(first Mem, j int) Mem {
		if j == vectors-1 {
			return first.Idx(k.cols, 4).Offset(-vectorBytes)
		}
		return first.Offset(j * vectorBytes)
	}
	Label(row)
	sums, end, b := make([]Register, vectors), GP64(), GP64()
	for j := range sums {
		sums[j] = op(VMOVUPS, vector(k.c, j))
	}
	MOVQ(k.terms.Idx(k.term, 8), end)
	JMP(LabelRef(test))

	Label(term)
	a := broadcast(k.terms.Idx(k.term, 8))
	MOVL(k.terms.Idx(k.term, 8).Offset(4), b.As32())
	LEAQ(k.panel.Idx(b, 4), b)
	for j, sum := range sums {
		VADDPS(op(VMULPS, vector(Mem{Base: b}, j), a), sum, sum)
	}
	Label(test)
	INCQ(k.term)
	CMPQ(k.term, end)
	JLT(LabelRef(term))

	for j, sum := range sums {
		VMOVUPS(sum, vector(k.c, j))
	}
	LEAQ(k.c.Idx(k.stride, 4), k.c.Base)
	CMPQ(k.term, k.count)
	JLT(LabelRef(row))
}
