package main

import (
	"math"

	. "github.com/mmcloughlin/avo/build"
	. "github.com/mmcloughlin/avo/operand"
	. "github.com/mmcloughlin/avo/reg"
)

// A level depends only on the high 16 bits of a value, so the kernels work on words.
const (
	levelBytes    = 128
	levelShift    = 4
	levelRounding = 7
)

func levels(packOrder Mem) {
	encodeLevels(packOrder)
	order := constant("levelOrder", unpackOrder...)
	decodeLevels("addLevelsAVX2", order, true)
	decodeLevels("widenLevelsAVX2", order, false)
}

// encodeLevels keeps a whole block in registers, so most of its constants stay in memory.
func encodeLevels(packOrder Mem) {
	magnitude := constant[uint16]("wordMagnitude", math.MaxInt16)
	span := constant[uint16]("levelSpan", math.MaxInt8<<levelShift)
	rounding := constant[uint16]("levelRounding", levelRounding)
	ones := constant[uint8]("allBits", math.MaxUint8)
	separate := constant[uint8]("separate", 0, 2, 4, 6, 1, 3, 5, 7, 8, 10, 12, 14, 9, 11, 13, 15)
	b := overBlocks("encodeLevelsAVX2", levelBytes)
	ordered := op(VMOVUPS, packOrder)
	// The high words of vectors j and j+1 alternate in the result.
	words := func(j int) Register {
		prefetch(b.x, j)
		v := read(b.x.Offset(2), j)
		VPBLENDW(Imm(0xaa), b.x.Offset((j+1)*vectorBytes), v, v)
		return v
	}
	b.run(func() {
		var sizes, signs []Register
		peak := zero()
		for j := 0; j < blockVectors; j += 4 {
			low, high := words(j), words(j+2)
			signs = append(signs, op(VPACKSSWB, high, low))
			for _, v := range []Register{low, high} {
				VPAND(magnitude, v, v)
				VPMAXUW(v, peak, peak)
				sizes = append(sizes, v)
			}
		}
		base, other := peak.AsX(), XMM()
		VEXTRACTI128(Imm(1), peak, other)
		VPMAXUW(other, base, base)
		VPXOR(ones, base, base) // only the minimum has an instruction
		VPHMINPOSUW(base, base)
		VPXOR(ones, base, base)
		VPSUBUSW(span, base, base)
		VPEXTRW(Imm(0), base, b.head)
		VPSUBW(rounding, base, base)
		floor := op(VPBROADCASTW, base)
		level := func(size Register) Register { return op(VPSRAW, Imm(levelShift), op(VPSUBW, floor, size)) }
		for j, sign := range signs {
			packed := op(VPACKUSWB, level(sizes[2*j+1]), level(sizes[2*j])) // negative levels become zero
			store(op(VPERMD, op(VPSHUFB, separate, binaryOp(VPSIGNB, sign, packed)), ordered), b.body, j)
		}
	})
}

func decodeLevels(name string, order Mem, adds bool) {
	b := overBlocks(name, levelBytes)
	ordered, sign, zeros := op(VMOVUPS, order), repeat(0x80008000), zero()
	b.run(func() {
		base := op(VPBROADCASTW, b.head)
		for j := range levelBytes / vectorBytes {
			for k, level := range interleave(zeros, op(VPERMD, load(b.body, j), ordered)) {
				size := op(VPSRLW, Imm(8-levelShift), op(VPABSW, level))
				magnitude := binaryOp(VPSIGNW, size, op(VPADDW, base, size)) // level 0 is zero
				for i, v := range widen(binaryOp(VPOR, magnitude, binaryOp(VPAND, sign, level)), zeros) {
					b.put(v, 4*j+2*k+i, adds, zeros)
				}
			}
		}
	})
}
