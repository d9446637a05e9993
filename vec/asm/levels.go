package main

import (
	. "github.com/mmcloughlin/avo/build"
	. "github.com/mmcloughlin/avo/operand"
	. "github.com/mmcloughlin/avo/reg"
)

const levelShift = 20

func encodeLevels(packOrder Mem) {
	TEXT("encodeLevelsAVX2", NOSPLIT, "func(levels []byte, x *[128]float32, floor uint32)")
	l := over("levels")
	levels, x, floor := l.at(slice("levels"), 1), l.at(pointer("x"), 4), argument("floor")
	magnitude, none, ordered := broadcast(absMask), zero(), op(VMOVUPS, packOrder)
	level := func(j int) Register {
		v := read(x, j)
		size := op(VPSRAD, Imm(levelShift), op(VPSUBD, floor, op(VANDPS, magnitude, v)))
		return withSignOf(v, op(VPMAXSD, none, size))
	}
	l.pack(levels, level, ordered)
	leave()
}

func addLevels() {
	TEXT("addLevelsAVX2", NOSPLIT, "func(x *[128]float32, levels []byte, base uint32)")
	l := over("levels")
	levels, x, base, magnitude := l.at(slice("levels"), 1), l.at(pointer("x"), 4), argument("base"), broadcast(absMask)
	l.each(func(j int) {
		level := op(VPMOVSXBD, levels.Offset(8*j))
		size := op(VPABSD, level)
		v := withSignOf(size, op(VPADDD, base, op(VPSLLD, Imm(levelShift), size)))
		store(op(VADDPS, op(VORPS, v, op(VANDNPS, level, magnitude)), read(x, j)), x, j)
	})
	leave()
}

// withSignOf multiplies the integers of v by -1, 0 or 1.
func withSignOf(sign, v Register) Register {
	VPSIGND(sign, v, v)
	return v
}
