package main

import (
	"math"

	. "github.com/mmcloughlin/avo/build"
	. "github.com/mmcloughlin/avo/operand"
	. "github.com/mmcloughlin/avo/reg"
)

const rootBytes = 64

func squareCode(packOrder Mem) {
	encodeSquares(packOrder)
	var low, high []uint8 // the bytes of each signed square in bfloat16
	for nibble := range int8(16) {
		root := float32(nibble << 4 >> 4)
		bits := math.Float32bits(root * max(root, -root))
		low, high = append(low, uint8(bits>>16)), append(high, uint8(bits>>24))
	}
	tables := [2]Mem{constant("squareLow", low...), constant("squareHigh", high...)}
	order := constant("rootOrder", unpackOrder...)
	decodeSquares("addSquaresAVX2", order, tables, true)
	decodeSquares("widenSquaresAVX2", order, tables, false)
}

// unitFinder returns a function that emits the search for the unit of the block at x. Its results are the unit and four
// divided by it, in float32.
func unitFinder(infinity Mem) func(x Mem) (unit, perQuarter VecVirtual) {
	float := func(name string, v float32) Mem { return constant(name, math.Float32bits(v)) }
	top, least, four := float("topSquare", 49), float("minUnit", 0x1p-124), float("four", 4)
	one, half := constant[uint32]("lowestBit", 1), constant[uint32]("belowHalf", 0x7fff)
	kept, magnitude := constant[uint32]("highWord", 0xffff0000), constant[uint32]("magnitude", math.MaxInt32)
	return func(x Mem) (unit, perQuarter VecVirtual) {
		abs := op(VMOVUPS, magnitude)
		var largest func(j, n int) VecVirtual
		largest = func(j, n int) VecVirtual {
			if n == 1 {
				prefetch(x, j)
				return binaryOp(VPAND, x.Offset(j*vectorBytes), abs)
			}
			return op(VPMAXUD, largest(j, n/2), largest(j+n/2, n/2))
		}
		peak := largest(0, blockVectors)
		unit, perQuarter = XMM(), XMM()
		other := XMM()
		VEXTRACTI128(Imm(1), peak, other)
		VPMAXUD(other, peak.AsX(), unit)
		for _, order := range []uint64{0x4e, 0xb1} {
			VPSHUFD(Imm(order), unit, other)
			VPMAXUD(other, unit, unit)
		}
		VPMINUD(infinity, unit, unit)
		VDIVPS(top, unit, unit)
		VMAXPS(least, unit, unit)
		VPSRLD(Imm(16), unit, other) // round to bfloat16, with ties to even
		VPAND(one, other, other)
		VPADDD(half, unit, unit)
		VPADDD(other, unit, unit)
		VPAND(kept, unit, unit)
		VMOVUPS(four, perQuarter)
		VDIVPS(unit, perQuarter, perQuarter)
		return unit, perQuarter
	}
}

// rootFinder returns a function that emits the signed roots of four vectors at x, as packed bytes.
//
// The root grows at the odd squares of quarters, each of which is one more than a multiple of 8. So it is a function of
// the quarters divided by 8 and rounded up. That is at most 25, and needs two tables of 16 entries.
func rootFinder(tables [2]Mem) func(x Mem, perQuarter Register) Register {
	small, large, fifteen, zeros := op(VMOVUPS, tables[0]), op(VMOVUPS, tables[1]), repeat(0x0f0f0f0f), zero()
	return func(x Mem, perQuarter Register) Register {
		quarters := func(j int) Register { return op(VCVTTPS2DQ, op(VMULPS, x.Offset(j*vectorBytes), perQuarter)) }
		low, high := op(VPACKSSDW, quarters(1), quarters(0)), op(VPACKSSDW, quarters(3), quarters(2))
		signs, index := op(VPACKSSWB, high, low), op(VPACKUSWB, op(VPABSW, high), op(VPABSW, low))
		for range 3 {
			VPAVGB(zeros, index, index)
		}
		// An index above 15 finds a smaller root in the first table than in the second.
		root := op(VPMAXUB, op(VPSHUFB, index, small), op(VPSHUFB, op(VPSUBUSB, fifteen, index), large))
		return binaryOp(VPAND, fifteen, binaryOp(VPSIGNB, signs, root))
	}
}

func rootTables() [2]Mem {
	var roots []uint8
	for index := range 31 {
		roots = append(roots, uint8(math.Sqrt(float64(8*index))+1)/2)
	}
	return [2]Mem{constant("smallRoots", roots[:16]...), constant("largeRoots", append([]uint8{0}, roots[16:]...)...)}
}

// encodeSquares finds each unit one block early, so that the roots need not wait for its two divisions.
func encodeSquares(packOrder Mem) {
	infinity := constant[uint32]("infinity", 0x7f800000)
	unitOf, tables := unitFinder(infinity), rootTables()
	b := overBlocks("encodeSquaresAVX2", rootBytes)
	ordered, rootsOf := op(VMOVUPS, packOrder), rootFinder(tables)
	unit, perQuarter := unitOf(b.x)
	b.run(func() {
		VPEXTRW(Imm(1), unit, b.head)
		factor, infinite := broadcast(perQuarter), op(VPCMPEQD, infinity, broadcast(unit))
		next := GP64()
		LEAQ(b.x.Offset(blockBytes), next)
		CMPQ(next, b.last)
		CMOVQHI(b.last, next)
		nextUnit, nextPerQuarter := unitOf(Mem{Base: next})
		VMOVAPS(nextUnit, unit)
		VMOVAPS(nextPerQuarter, perQuarter)
		for j := range rootBytes / vectorBytes {
			x := b.x.Offset(4 * j * vectorBytes)
			low, high := rootsOf(x, factor), rootsOf(x.Offset(blockBytes/2), factor)
			roots := binaryOp(VPOR, low, op(VPSLLW, Imm(4), high))
			store(op(VPERMD, binaryOp(VPANDN, roots, infinite), ordered), b.body, j)
		}
	})
}

func decodeSquares(name string, order Mem, tables [2]Mem, adds bool) {
	b := overBlocks(name, rootBytes)
	ordered, low, high := op(VMOVUPS, order), op(VMOVUPS, tables[0]), op(VMOVUPS, tables[1])
	nibble, zeros := repeat(0x0f0f0f0f), zero()
	b.run(func() {
		unit := op(VPSLLD, Imm(16), op(VPBROADCASTW, b.head))
		both := [2]Register{op(VPERMD, load(b.body, 0), ordered), op(VPERMD, load(b.body, 1), ordered)}
		for j, roots := range []Register{both[0], both[1], op(VPSRLW, Imm(4), both[0]), op(VPSRLW, Imm(4), both[1])} {
			roots = binaryOp(VPAND, nibble, roots)
			for k, words := range interleave(op(VPSHUFB, roots, low), op(VPSHUFB, roots, high)) {
				for i, square := range widen(words, zeros) {
					b.put(op(VMULPS, unit, square), 4*j+2*k+i, adds, zeros)
				}
			}
		}
	})
}
