// Command asm generates the AVX2 kernels of package vec. It is a separate module to keep avo out of the main build.
// Each kernel gives the same bits as its portable version, which documents the arithmetic.
package main

import (
	"math"

	. "github.com/mmcloughlin/avo/build"
	. "github.com/mmcloughlin/avo/operand"
	. "github.com/mmcloughlin/avo/reg"
)

const (
	vectorBytes = 32
	// prefetchBytes is the distance of prefetches. Unlike the processor's own, they cross page boundaries.
	prefetchBytes = 2048
)

var absMask Mem

func main() {
	ConstraintExpr("!purego")
	absMask = ConstData("absMask", U32(math.MaxInt32))
	lattice()
	arithmetic()
	codecs()
	product()
	exp()
	Generate()
}

// read returns vector j of x.
func read(x Mem, j int) VecVirtual { return op(VMOVUPS, x.Offset(j*vectorBytes)) }

// load is read with a prefetch.
func load(x Mem, j int) VecVirtual {
	prefetch(x, j)
	return read(x, j)
}

// prefetch fetches ahead of vector j of x, once per cache line.
func prefetch(x Mem, j int) {
	if j%2 == 0 {
		PREFETCHT0(x.Offset(j*vectorBytes + prefetchBytes))
	}
}

// op emits an instruction whose destination is a new register.
func op(instruction func(...Op), sources ...Op) VecVirtual {
	result := YMM()
	instruction(append(sources, result)...)
	return result
}

// binaryOp is op for an instruction that has only one form.
func binaryOp(instruction func(_, _, _ Op), second, first Op) VecVirtual {
	result := YMM()
	instruction(second, first, result)
	return result
}

// reduce combines the eight lanes of v.
func reduce(instruction func(...Op), v VecVirtual) Register {
	other, result := XMM(), GP32()
	VEXTRACTI128(Imm(1), v, other)
	instruction(other, v.AsX(), v.AsX())
	for _, order := range []uint64{0x4e, 0xb1} {
		VPSHUFD(Imm(order), v.AsX(), other)
		instruction(other, v.AsX(), v.AsX())
	}
	VMOVD(v.AsX(), result)
	return result
}

// slice returns the first element of a slice parameter.
func slice(name string) Mem { return Mem{Base: Load(Param(name).Base(), GP64())} }

// repeat broadcasts a constant.
func repeat(bits uint32) VecVirtual {
	word, v := GP32(), XMM()
	MOVL(U32(bits), word)
	VMOVD(word, v)
	return broadcast(v)
}

func pointer(name string) Mem { return Mem{Base: Load(Param(name), GP64())} }

func broadcast(value Op) VecVirtual { return op(VBROADCASTSS, value) }

// argument broadcasts a float32 parameter. Load would use an SSE instruction, which stalls among AVX instructions.
func argument(name string) VecVirtual {
	parameter, err := Param(name).Resolve()
	if err != nil {
		panic(err)
	}
	return broadcast(parameter.Addr)
}

func zero() VecVirtual {
	v := YMM()
	VPXOR(v, v, v)
	return v
}

func leave() {
	VZEROUPPER()
	RET()
}
