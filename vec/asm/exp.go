package main

import (
	"fmt"
	"math"

	. "github.com/mmcloughlin/avo/build"
	. "github.com/mmcloughlin/avo/operand"
	. "github.com/mmcloughlin/avo/reg"
)

// exp follows vec.Exp on four values at a time. It stops before the first four whose results might not all be normal.
func exp() {
	const notLess, down = 5, 9
	TEXT("expAVX2", NOSPLIT, "func(x []float64) (done int)")
	l := over("x")
	x, outside, count := l.at(slice("x"), 8), GP32(), 0
	number := func(v float64) Register {
		count++
		return op(VBROADCASTSD, ConstData(fmt.Sprint("exp", count), U64(math.Float64bits(v))))
	}
	add := func(a, b Register) Register { return op(VADDPD, b, a) }
	sub := func(a, b Register) Register { return op(VSUBPD, b, a) }
	mul := func(a, b Register) Register { return op(VMULPD, b, a) }

	l.step = 4
	l.run(func() {
		v := op(VMOVUPD, x)
		VMOVMSKPD(op(VCMPPD, Imm(notLess), number(690*690), mul(v, v)), outside)
		TESTL(outside, outside)
		JNZ(LabelRef("done"))
		k := YMM()
		VROUNDPD(Imm(down), add(mul(v, number(math.Log2E)), number(0.5)), k)
		hi, lo := sub(v, mul(k, number(6.93147180369123816490e-01))), mul(k, number(1.90821492927058770002e-10))
		r := sub(hi, lo)
		t := mul(r, r)
		poly := mul(t, number(4.13813679705723846039e-08))
		for _, p := range []float64{
			-1.65339022054652515390e-06, 6.61375632143793436117e-05, -2.77777777770155933842e-03,
			1.66666666666666657415e-01,
		} {
			poly = mul(t, add(number(p), poly))
		}
		c := sub(r, poly)
		reduced := sub(number(1), sub(sub(lo, op(VDIVPD, sub(number(2), c), mul(r, c))), hi))
		power := op(VPSLLQ, Imm(52), add(k, number(1<<52+1023))) // the sum has k + 1023 in its lowest bits
		VMOVUPD(mul(reduced, power), x)
	})

	Label("done")
	Store(l.index, ReturnIndex(0))
	leave()
}
