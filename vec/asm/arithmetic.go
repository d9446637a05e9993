package main

import (
	. "github.com/mmcloughlin/avo/build"
	. "github.com/mmcloughlin/avo/operand"
	. "github.com/mmcloughlin/avo/reg"
)

// turnVectors is the number of vectors in one turn of a loop; see turnValues in package vec.
const turnVectors = 4

func arithmetic() {
	combine()
	move()
	mix()
	keepPositive()
	peak()
	squares()
	storeFence()
}

// loop is a counted loop over a positive multiple of 32 values.
type loop struct {
	index, end Register
	step       uint64 // values in a turn
}

// over returns the loop over a slice parameter.
func over(name string) loop {
	l := loop{GP64(), Load(Param(name).Len(), GP64()), 8 * turnVectors}
	XORQ(l.index, l.index)
	return l
}

// overHalves returns a loop that takes two vectors from each half of a slice parameter in a turn. A core reads two
// sequences from memory faster than one.
func overHalves(name string) loop {
	l := over(name)
	SHRQ(Imm(1), l.end)
	l.step /= 2
	return l
}

// halves is at for both halves of a slice parameter.
func (l loop) halves(name string, size uint8) [2]Mem {
	first, second := slice(name), GP64()
	LEAQ(first.Idx(l.end, size), second)
	return [2]Mem{l.at(first, size), l.at(Mem{Base: second}, size)}
}

// at returns the current element of a slice whose elements have the given size.
func (l loop) at(first Mem, size uint8) Mem { return first.Idx(l.index, size) }

// floats returns the current element of a slice parameter of float32 values.
func (l loop) floats(name string) Mem { return l.at(slice(name), 4) }

func (l loop) run(body func()) { l.runAt("turn", body) }

func (l loop) runAt(label string, body func()) {
	Label(label)
	body()
	ADDQ(Imm(l.step), l.index)
	CMPQ(l.index, l.end)
	JLT(LabelRef(label))
}

// each emits body for each vector of a turn.
func (l loop) each(body func(j int)) {
	l.run(func() {
		for j := range turnVectors {
			body(j)
		}
	})
}

// store writes vector j of x. Fetching the line early hides the read that precedes every write.
func store(v Register, x Mem, j int) {
	prefetch(x, j)
	VMOVUPS(v, x.Offset(j*vectorBytes))
}

// runStreaming emits the loop twice. If the parameter stream is set and out is aligned, the stores bypass the cache.
func (l loop) runStreaming(out Mem, body func(store func(v Register, x Mem, j int))) {
	CMPB(Load(Param("stream"), GP8()), Imm(0))
	JEQ(LabelRef("turn"))
	TESTQ(U32(vectorBytes-1), out.Base)
	JNE(LabelRef("turn"))
	l.runAt("streaming", func() { body(func(v Register, x Mem, j int) { VMOVNTDQ(v, x.Offset(j*vectorBytes)) }) })
	JMP(LabelRef("done"))
	l.run(func() { body(store) })
	Label("done")
}

func storeFence() {
	TEXT("storeFence", NOSPLIT, "func()")
	SFENCE()
	RET()
}

func combine() {
	TEXT("combineAVX2", NOSPLIT, "func(dst, x []float32, a float32, y []float32)")
	l := over("dst")
	dst, x, y, a := l.floats("dst"), l.floats("x"), l.floats("y"), argument("a")
	l.each(func(j int) { store(op(VADDPS, op(VMULPS, a, load(y, j)), load(x, j)), dst, j) })
	leave()
}

func move() {
	TEXT("moveAVX2", NOSPLIT, "func(dst, x []float32, scale float32, from, to []float32)")
	l := over("dst")
	dst, x, from, to, scale := l.floats("dst"), l.floats("x"), l.floats("from"), l.floats("to"), argument("scale")
	l.each(func(j int) {
		store(op(VADDPS, op(VMULPS, scale, op(VSUBPS, load(from, j), load(to, j))), load(x, j)), dst, j)
	})
	leave()
}

// mix computes the elements from lo to the end of dst. It needs an input. It does not prefetch, because the lines of
// many page-aligned vectors would evict each other.
func mix() {
	TEXT("mixAVX2", NOSPLIT, "func(dst, x, weights []float32, inputs [][]float32, lo int)")
	const sliceBytes = 24
	l := loop{Load(Param("lo"), GP64()), Load(Param("dst").Len(), GP64()), 8 * turnVectors}
	dst, x := l.floats("dst"), l.floats("x")
	weights, count := slice("weights"), Load(Param("weights").Len(), GP64())
	l.run(func() {
		var base, sum [turnVectors]Register
		for j := range turnVectors {
			base[j] = read(x, j)
			sum[j] = op(VMOVUPS, base[j])
		}
		inputs, input, i := slice("inputs"), GP64(), GP64()
		XORQ(i, i)
		Label("input")
		MOVQ(inputs, input)
		w := broadcast(weights.Idx(i, 4))
		for j := range turnVectors {
			VADDPS(op(VMULPS, w, op(VSUBPS, base[j], read(l.at(Mem{Base: input}, 4), j))), sum[j], sum[j])
		}
		ADDQ(Imm(sliceBytes), inputs.Base)
		INCQ(i)
		CMPQ(i, count)
		JLT(LabelRef("input"))
		for j := range turnVectors {
			VMOVUPS(sum[j], dst.Offset(j*vectorBytes))
		}
	})
	leave()
}

func keepPositive() {
	TEXT("keepPositiveAVX2", NOSPLIT, "func(x, y []float32)")
	const notLessOrEqual = 6
	l, zeros := over("x"), zero()
	x, y := l.floats("x"), l.floats("y")
	l.each(func(j int) {
		kept := op(VCMPPS, Imm(notLessOrEqual), zeros, read(y, j))
		VMOVUPS(op(VANDPS, kept, read(x, j)), x.Offset(j*vectorBytes))
	})
	leave()
}

// peaks emits the search for the largest magnitude.
type peaks struct{ abs, largest VecVirtual }

func newPeaks() peaks { return peaks{broadcast(absMask), zero()} }

func (p peaks) see(v Register) { VPMAXUD(op(VANDPS, p.abs, v), p.largest, p.largest) }

// leave returns the bits of the largest magnitude.
func (p peaks) leave() {
	Store(reduce(VPMAXUD, p.largest), ReturnIndex(0))
	leave()
}

func peak() {
	TEXT("peakAVX2", NOSPLIT, "func(x []float32) uint32")
	l, p := overHalves("x"), newPeaks()
	x := l.halves("x", 4)
	l.each(func(j int) { p.see(load(x[j/2], j%2)) })
	p.leave()
}

func squares() {
	TEXT("squaresAVX2", NOSPLIT, "func(sums *[16]float64, x, y []float32)")
	l := over("x")
	out, x, y := pointer("sums"), l.floats("x"), l.floats("y")
	var sums [4]Register
	for k := range sums {
		sums[k] = op(VMOVUPD, out.Offset(k*vectorBytes))
	}
	l.each(func(j int) {
		prefetch(x, j)
		prefetch(y, j)
		for half := 2 * j; half < 2*j+2; half++ {
			at, sum := half*vectorBytes/2, sums[half%len(sums)]
			d := op(VSUBPD, op(VCVTPS2PD, y.Offset(at)), op(VCVTPS2PD, x.Offset(at)))
			VADDPD(op(VMULPD, d, d), sum, sum)
		}
	})
	for k, sum := range sums {
		VMOVUPD(sum, out.Offset(k*vectorBytes))
	}
	leave()
}
