package main

import (
	"fmt"

	. "github.com/mmcloughlin/avo/build"
	. "github.com/mmcloughlin/avo/operand"
	. "github.com/mmcloughlin/avo/reg"
)

// highVectors is the distance between the two values whose levels of 4 bits share a byte.
const highVectors = 8

func levels(packOrder Mem) {
	encodeLevels(8, 20, packOrder)
	encodeLevels(4, 22, packOrder)
	addLevels(8, 20)
	addLevels(4, 22)
}

func encodeLevels(bits int, shift uint64, packOrder Mem) {
	TEXT(fmt.Sprintf("encodeLevels%dAVX2", bits), NOSPLIT, "func(levels []byte, x *[128]float32, floor uint32)")
	l := over("levels")
	levels, x, floor := l.at(slice("levels"), 1), l.at(pointer("x"), 4), argument("floor")
	magnitude, lowHalf, none, ordered := broadcast(absMask), repeat(0xf), zero(), op(VMOVUPS, packOrder)
	level := func(j int) Register {
		v := read(x, j)
		size := op(VPSRAD, Imm(shift), op(VPSUBD, floor, op(VANDPS, magnitude, v)))
		return withSignOf(v, op(VPMAXSD, none, size))
	}
	packed := func(j int) Register {
		if bits == 8 {
			return level(j)
		}
		low := op(VANDPS, lowHalf, level(j))
		return op(VORPS, low, op(VPSLLD, Imm(4), level(j+highVectors)))
	}
	pair := func(j int) Register {
		low := packed(j)
		return op(VPACKSSDW, packed(j+1), low)
	}
	l.run(func() {
		low := pair(0)
		store(op(VPERMD, op(VPACKSSWB, pair(2), low), ordered), levels, 0)
	})
	leave()
}

func addLevels(bits int, shift uint64) {
	TEXT(fmt.Sprintf("addLevels%dAVX2", bits), NOSPLIT, "func(x *[128]float32, levels []byte, base uint32)")
	l := over("levels")
	levels, x, base, magnitude := l.at(slice("levels"), 1), l.at(pointer("x"), 4), argument("base"), broadcast(absMask)
	add := func(level Register, j int) {
		size := op(VPABSD, level)
		v := withSignOf(size, op(VPADDD, base, op(VPSLLD, Imm(shift), size)))
		store(op(VADDPS, op(VORPS, v, op(VANDNPS, level, magnitude)), read(x, j)), x, j)
	}
	l.each(func(j int) {
		packed := op(VPMOVSXBD, levels.Offset(8*j))
		if bits == 8 {
			add(packed, j)
			return
		}
		add(op(VPSRAD, Imm(28), op(VPSLLD, Imm(28), packed)), j)
		add(op(VPSRAD, Imm(4), packed), j+highVectors)
	})
	leave()
}

// withSignOf multiplies the integers of v by -1, 0 or 1.
func withSignOf(sign, v Register) Register {
	VPSIGND(sign, v, v)
	return v
}
