package main

import (
	"fmt"

	. "github.com/mmcloughlin/avo/build"
	. "github.com/mmcloughlin/avo/operand"
	. "github.com/mmcloughlin/avo/reg"
)

// panelVectors is the largest width of a panel; see panelCols in package vec.
const panelVectors = 8

const matrixType = "struct{data []float32; rows, cols, down, step int}"

func product() {
	markRows()
	markColumns()
	multiply()
}

// matrix is a parameter of type vec.Matrix.
type matrix string

func (m matrix) data() Mem { return Mem{Base: Load(Param(string(m)).Field("data").Base(), GP64())} }

func (m matrix) field(name string) Register { return Load(Param(string(m)).Field(name), GP64()) }

// notZero is the comparison that also holds for a NaN.
const notZero = 4

// markRows needs a row-major matrix with a multiple of 8 columns.
func markRows() {
	TEXT("markRowsAVX2", NOSPLIT, "func(marks []uint64, a "+matrixType+")")
	a, marks, zeros := matrix("a"), slice("marks"), zero()
	row, rows, down, mark, eight := a.data(), a.field("rows"), a.field("down"), GP64(), GP64()
	Label("row")
	k := a.field("cols")
	XORQ(mark, mark)
	Label("vector")
	VMOVMSKPS(op(VCMPPS, Imm(notZero), row.Idx(k, 4).Offset(-vectorBytes), zeros), eight.As32())
	SHLQ(Imm(8), mark)
	ORQ(eight, mark)
	SUBQ(Imm(8), k)
	JNZ(LabelRef("vector"))
	MOVQ(mark, marks)
	ADDQ(Imm(8), marks.Base)
	LEAQ(row.Idx(down, 4), row.Base)
	DECQ(rows)
	JNZ(LabelRef("row"))
	leave()
}

// markColumns needs a transpose with a multiple of 8 rows.
func markColumns() {
	TEXT("markColumnsAVX2", NOSPLIT, "func(marks []uint64, a "+matrixType+")")
	a, marks, zeros := matrix("a"), slice("marks"), zero()
	first, rows, step := a.data(), a.field("rows"), a.field("step")
	Label("rows")
	k, low, high := a.field("cols"), zero(), zero()
	IMULQ(step, k)
	Label("column")
	SUBQ(step, k) // vector instructions keep its flags
	set := op(VCMPPS, Imm(notZero), first.Idx(k, 4), zeros)
	VPSUBQ(op(VUNPCKLPS, set, set), op(VPADDQ, low, low), low)    // rows 0, 1, 4, 5
	VPSUBQ(op(VUNPCKHPS, set, set), op(VPADDQ, high, high), high) // rows 2, 3, 6, 7
	JNZ(LabelRef("column"))
	for j, halves := range []uint64{0x20, 0x31} {
		ordered := YMM()
		VPERM2F128(Imm(halves), high, low, ordered)
		VMOVUPS(ordered, marks.Offset(j*vectorBytes))
	}
	ADDQ(Imm(2*vectorBytes), marks.Base)
	ADDQ(Imm(vectorBytes), first.Base)
	SUBQ(Imm(8), rows)
	JNZ(LabelRef("rows"))
	leave()
}

// multiply emits one loop for each number of vectors in a row. The last vector ends with the row, and overlaps the one
// before it unless the columns are a multiple of 8. Both then compute the same bits for the columns that they share.
func multiply() {
	TEXT("multiplyAVX2", NOSPLIT, "func(c, a, b "+matrixType+", marks []uint64)")
	cols := matrix("c").field("cols")
	for vectors := panelVectors; vectors > 0; vectors-- {
		narrower := fmt.Sprint("below", vectors)
		CMPQ(cols, U8(8*(vectors-1)))
		JLE(LabelRef(narrower))
		multiplyRows(vectors, cols)
		leave()
		Label(narrower)
	}
	RET()
}

func multiplyRows(vectors int, cols Register) {
	row, term, done := fmt.Sprint("row", vectors), fmt.Sprint("term", vectors), fmt.Sprint("done", vectors)
	vector := func(first Mem, j int) Mem {
		if j == vectors-1 {
			return first.Idx(cols, 4).Offset(-vectorBytes)
		}
		return first.Offset(j * vectorBytes)
	}
	c, a, b, marks := matrix("c"), matrix("a"), matrix("b"), slice("marks")
	results, factors, panel := c.data(), a.data(), b.data()
	rows, step, down := c.field("rows"), a.field("step"), b.field("down")
	sums, mark, k, at := make([]Register, vectors), GP64(), GP64(), GP64()

	Label(row)
	MOVQ(marks, mark)
	TESTQ(mark, mark)
	JZ(LabelRef(done))
	for j := range sums {
		sums[j] = op(VMOVUPS, vector(results, j))
	}
	Label(term)
	TZCNTQ(mark, k)
	MOVQ(k, at)
	IMULQ(step, k)
	IMULQ(down, at)
	LEAQ(panel.Idx(at, 4), at)
	factor := broadcast(factors.Idx(k, 4))
	for j, sum := range sums {
		VADDPS(op(VMULPS, vector(Mem{Base: at}, j), factor), sum, sum)
	}
	BLSRQ(mark, mark)
	JNZ(LabelRef(term))
	for j, sum := range sums {
		VMOVUPS(sum, vector(results, j))
	}

	Label(done)
	LEAQ(results.Idx(c.field("down"), 4), results.Base)
	LEAQ(factors.Idx(a.field("down"), 4), factors.Base)
	ADDQ(Imm(8), marks.Base)
	DECQ(rows)
	JNZ(LabelRef(row))
}
