package main

import (
	"hash/crc32"
	"math"

	. "github.com/mmcloughlin/avo/build"
	. "github.com/mmcloughlin/avo/operand"
	. "github.com/mmcloughlin/avo/reg"
)

// A group has 4 quarters. The 8 vectors of a quarter's values share one vector of nibbles.
const quarters, quarterVectors = 4, 8

var roundShift, one, lowNibbles, magnitudes, carries Mem

func lattice() {
	roundShift = ConstData("roundShift", U32(math.Float32bits(3<<22)))
	one = ConstData("one", U32(math.Float32bits(1)))
	lowNibbles = ConstData("lowNibbles", U32(0x0f0f0f0f))
	magnitudes = ConstData("magnitudes", String([]byte{0, 1, 2, 3, 4, 5, 6, 7, 8, 7, 6, 5, 4, 3, 2, 1}))
	carries = GLOBL("carries", RODATA|NOPTR)
	for q := range quarters - 1 {
		DATA(16*q, U64(carry(quarterHigh*(quarters-1-q))))
		DATA(16*q+8, U64(0))
	}
	encode()
	diff()
	measure()
	add()
}

func encode() {
	TEXT("encodeAVX2", NOSPLIT,
		"func(high *[512]byte, codes *[128]byte, x *[256]float32, inverse float32) (sum, peak uint32)")
	c := newCoder()
	c.run(pointer("codes"), func(_ int, _, rounded Register) Register { return op(VPSLLD, Imm(28), rounded) }, nil)
}

func diff() {
	TEXT("diffAVX2", NOSPLIT,
		"func(high *[512]byte, diff, codes *[128]byte, x *[256]float32, inverse float32) (sum, peak uint32)")
	c, codes, limit, sent := newCoder(), pointer("codes"), broadcast(one), YMM()
	c.run(pointer("diff"), func(j int, q, rounded Register) Register {
		d := op(VPSLLD, Imm(28), op(VPSUBD, rounded, op(VPSRLD, U8(4*j), sent)))
		VPADDD(op(VPSRAD, Imm(28), d), rounded, rounded)
		distance := op(VANDPS, c.abs, op(VSUBPS, q, op(VSUBPS, c.shift, rounded)))
		return op(VANDNPS, d, op(VPCMPGTD, distance, limit))
	}, func() {
		VMOVDQU(codes, sent)
		ADDQ(Imm(vectorBytes), codes.Base)
	})
}

// coder emits what encode and diff share: rounding, packing, the checksum and the peak.
type coder struct{ abs, shift Register }

func newCoder() coder { return coder{broadcast(absMask), broadcast(roundShift)} }

// run emits the loop over the quarters. code returns the nibbles of vector j in the top bits of its lanes, and may
// change rounded, which is then checksummed. begin, if not nil, emits the start of a quarter.
func (c coder) run(out Mem, code func(j int, q, rounded Register) Register, begin func()) {
	x, high, inverse := pointer("x"), pointer("high"), argument("inverse")
	peak := zero()
	eachQuarter(func() {
		if begin != nil {
			begin()
		}
		packed := zero()
		var even Register
		for j := range quarterVectors {
			v := load(x, j)
			VPMAXUD(op(VANDPS, c.abs, v), peak, peak)
			q := op(VMULPS, inverse, v)
			rounded := op(VADDPS, c.shift, q)
			packed = op(VORPS, code(j, q, rounded), op(VPSRLD, Imm(4), packed))
			if j%2 == 0 {
				even = op(VPSRLD, Imm(4), rounded)
				continue
			}
			VPBLENDW(Imm(0xaa), op(VPSLLD, Imm(12), rounded), even, even)
			VMOVDQU(even, high.Offset(j/2*vectorBytes))
		}
		VMOVDQU(packed, out)
		ADDQ(U32(quarterHigh), high.Base)
		ADDQ(U32(quarterVectors*vectorBytes), x.Base)
		ADDQ(Imm(vectorBytes), out.Base)
	})
	Store(checksum(high.Offset(-quarters*quarterHigh)), Return("sum"))
	Store(reduce(VPMAXUD, peak), Return("peak"))
	leave()
}

// quarterHigh is the number of checksummed bytes of a quarter.
const quarterHigh = quarterVectors / 2 * vectorBytes

// checksum emits the CRC-32C of a group. A CRC32 instruction waits three cycles for the one before, so each quarter has
// a chain of its own. Multiplications then carry the sums of the first three to the end of the group.
func checksum(high Mem) Register {
	var sums [quarters]GPVirtual
	for q := range sums {
		sums[q] = GP64()
		XORL(sums[q].As32(), sums[q].As32())
	}
	NOTL(sums[0].As32())
	for at := 0; at < quarterHigh-8; at += 8 {
		for q, sum := range sums {
			CRC32Q(high.Offset(q*quarterHigh+at), sum)
		}
	}
	total, product := XMM(), XMM()
	VMOVQ(high.Offset(quarters*quarterHigh-8), total)
	for q, sum := range sums[:quarters-1] {
		CRC32Q(high.Offset((q+1)*quarterHigh-8), sum)
		VMOVQ(sum, product)
		VPCLMULQDQ(Imm(0), carries.Offset(16*q), product, product)
		VPXOR(product, total, total)
	}
	last, sum := GP64(), sums[quarters-1]
	VMOVQ(total, last)
	CRC32Q(last, sum)
	NOTL(sum.As32())
	return sum.As32()
}

// carry returns the factor that carries a CRC-32C over some bytes. The product and its reduction multiply by x^33.
func carry(bytes int) uint32 {
	factor := uint32(1 << 31) // x^0
	for range 8*bytes - 33 {
		factor = factor>>1 ^ factor&1*crc32.Castagnoli
	}
	return factor
}

func measure() {
	TEXT("measureAVX2", NOSPLIT, "func(diff *[128]byte) (largest, squares int32)")
	diff, mask, table, largest, squares := pointer("diff"), broadcast(lowNibbles), YMM(), zero(), zero()
	VBROADCASTI128(magnitudes, table)
	eachQuarter(func() {
		packed := YMM()
		VMOVDQU(diff, packed)
		for _, half := range []Register{packed, op(VPSRLD, Imm(4), packed)} {
			d := op(VPSHUFB, op(VANDPS, mask, half), table)
			VPMAXUB(d, largest, largest)
			VPADDW(op(VPMADDUBSW, d, d), squares, squares)
		}
		ADDQ(Imm(vectorBytes), diff.Base)
	})
	// Gather each lane's result in its top byte or word.
	VPMAXUB(op(VPSLLD, Imm(8), largest), largest, largest)
	VPMAXUB(op(VPSLLD, Imm(16), largest), largest, largest)
	VPADDW(op(VPSLLD, Imm(16), squares), squares, squares)
	Store(reduce(VPMAXUD, op(VPSRLD, Imm(24), largest)), Return("largest"))
	Store(reduce(VPADDD, op(VPSRLD, Imm(16), squares)), Return("squares"))
	leave()
}

func add() {
	TEXT("addAVX2", NOSPLIT, "func(x *[256]float32, diff *[128]byte, factor float32)")
	x, diff, factor := pointer("x"), pointer("diff"), argument("factor")
	eachQuarter(func() {
		packed := YMM()
		VMOVDQU(diff, packed)
		for j := range quarterVectors {
			d := op(VCVTDQ2PS, op(VPSRAD, Imm(28), op(VPSLLD, U8(28-4*j), packed)))
			VMOVUPS(op(VADDPS, op(VMULPS, factor, d), load(x, j)), x.Offset(j*vectorBytes))
		}
		ADDQ(U32(quarterVectors*vectorBytes), x.Base)
		ADDQ(Imm(vectorBytes), diff.Base)
	})
	leave()
}

func eachQuarter(body func()) {
	left := GP32()
	MOVL(U32(quarters), left)
	Label("group")
	body()
	DECL(left)
	JNZ(LabelRef("group"))
}
