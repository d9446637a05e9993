package main

import (
	"math"

	. "github.com/mmcloughlin/avo/build"
	. "github.com/mmcloughlin/avo/operand"
	. "github.com/mmcloughlin/avo/reg"
)

func codecs() {
	encodeBF16()
	decodeBF16()
	spread()
	order := packOrder()
	encodeInt8(order)
	decodeInt8()
	combineBF16()
	levels(order)
	squareCode(order)
}

func encodeBF16() {
	TEXT("encodeBF16AVX2", NOSPLIT, "func(frame []byte, x []float32, stream bool)")
	l := overHalves("x")
	frames, xs := l.halves("frame", 2), l.halves("x", 4)
	lowest, half, exponents := repeat(1), repeat(0x7fff), repeat(0x7f807f80)
	round := func(v Register) Register {
		odd := op(VANDPS, lowest, op(VPSRLD, Imm(16), v))
		return op(VPSRLD, Imm(16), op(VPADDD, odd, op(VPADDD, half, v)))
	}
	l.runStreaming(frames[0], func(store func(Register, Mem, int)) {
		for j, x := range xs {
			low, high := round(load(x, 0)), round(load(x, 1))
			halves := op(VPERMQ, Imm(0xd8), op(VPACKUSDW, high, low)) // packing interleaves the halves of its inputs
			infinite := op(VPCMPEQW, exponents, op(VANDPS, exponents, halves))
			store(op(VPADDW, infinite, halves), frames[j], 0)
		}
	})
	leave()
}

func decodeBF16() {
	TEXT("decodeBF16AVX2", NOSPLIT, "func(x []float32, frame []byte, stream bool) (peak uint32)")
	l, p := overHalves("x"), newPeaks()
	frame, x := l.halves("frame", 2), l.halves("x", 4)
	l.runStreaming(x[0], func(store func(Register, Mem, int)) {
		for j := range turnVectors {
			prefetch(frame[j/2], j%2)
			v := op(VPSLLD, Imm(16), op(VPMOVZXWD, frame[j/2].Offset(16*(j%2))))
			p.see(v)
			store(v, x[j/2], j%2)
		}
	})
	p.leave()
}

func combineBF16() {
	TEXT("combineBF16AVX2", NOSPLIT, "func(dst, x []float32, frame []byte)")
	l, zeros := over("dst"), zero()
	dst, x, frame := l.floats("dst"), l.floats("x"), l.at(slice("frame"), 2)
	l.run(func() {
		for j := range turnVectors / 2 {
			for k, v := range widen(op(VPERMQ, Imm(0xd8), load(frame, j)), zeros) {
				store(op(VADDPS, v, read(x, 2*j+k)), dst, 2*j+k)
			}
		}
	})
	leave()
}

// spread leaves prefetching to encodeInt8, which takes longer and reads what is then in the cache.
func spread() {
	TEXT("spreadAVX2", NOSPLIT, "func(x, base []float32) (peak uint32)")
	l, p := over("x"), newPeaks()
	x, base := l.floats("x"), l.floats("base")
	l.each(func(j int) { p.see(op(VSUBPS, read(base, j), read(x, j))) })
	p.leave()
}

// packOrder returns the permutation that orders four vectors after they were packed into bytes.
func packOrder() Mem {
	order := GLOBL("int8Order", RODATA|NOPTR)
	for i, word := range []uint32{0, 4, 1, 5, 2, 6, 3, 7} {
		DATA(4*i, U32(word))
	}
	return order
}

func encodeInt8(order Mem) {
	TEXT("encodeInt8AVX2", NOSPLIT, "func(levels []byte, x, base []float32, scale float32)")
	l := over("x")
	levels, x, base, scale := l.at(slice("levels"), 1), l.floats("x"), l.floats("base"), argument("scale")
	top, bottom, ordered := repeat(math.Float32bits(127)), repeat(math.Float32bits(-127)), op(VMOVUPS, order)
	level := func(j int) Register {
		q := op(VDIVPS, scale, op(VSUBPS, load(base, j), load(x, j)))
		return op(VCVTPS2DQ, op(VMAXPS, bottom, op(VMINPS, top, q)))
	}
	pair := func(j int) Register {
		low := level(j)
		return op(VPACKSSDW, level(j+1), low)
	}
	l.run(func() {
		low := pair(0)
		store(op(VPERMD, op(VPACKSSWB, pair(2), low), ordered), levels, 0)
	})
	leave()
}

func decodeInt8() {
	TEXT("decodeInt8AVX2", NOSPLIT, "func(x, base []float32, levels []byte, scale float32, stream bool) (peak uint32)")
	l, p := over("x"), newPeaks()
	levels, x, base, scale := l.at(slice("levels"), 1), l.floats("x"), l.floats("base"), argument("scale")
	l.runStreaming(x, func(store func(Register, Mem, int)) {
		prefetch(levels, 0)
		for j := range turnVectors {
			v := op(VADDPS, op(VMULPS, scale, op(VCVTDQ2PS, op(VPMOVSXBD, levels.Offset(8*j)))), load(base, j))
			p.see(v)
			store(v, x, j)
		}
	})
	p.leave()
}
