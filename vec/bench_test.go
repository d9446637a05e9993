package vec

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/starling-ml/starling/internal/test/bench"
)

// timedKernel reads and writes the given number of bytes per value.
type timedKernel struct {
	name          string
	read, written float64
	run           func()
}

// BenchmarkKernels reports two ratios to a copy of at least one vector. x-copy is to a copy of the bytes that the
// kernel reads. x-traffic is to a copy that reads and writes as many bytes in total, which is stricter: one core
// writes a long copy almost for free. Nothing allocates.
func BenchmarkKernels(b *testing.B) {
	for _, n := range []int{1e6, 1e7} {
		r := rand.New(rand.NewPCG(1, 0))
		v := make([][]float32, 10)
		for j := range v {
			v[j] = make([]float32, n)
			for i := range v[j] {
				v[j][i] = r.Float32()
			}
		}
		from, to := make([]float32, 9*n), make([]float32, 9*n)
		for i := range from {
			from[i], to[i] = 1, 1
		}
		for _, k := range append(arithmeticKernels(v), codecKernels(v[0], v[1], v[2])...) {
			b.Run(fmt.Sprintf("n=%.0e/%s", float64(n), k.name), func(b *testing.B) {
				copying := func(bytes float64) float64 {
					return timeSecond(func() { copy(to, from[:int(max(bytes/4, 1)*float64(n))]) })
				}
				bench.Rounds(b, func() map[string]float64 {
					input, traffic, took := copying(k.read), copying((k.read+k.written)/2), timeSecond(k.run)
					return map[string]float64{"ns/op": took, "x-copy": took / input, "x-traffic": took / traffic}
				})
			})
		}
	}
}

// timeSecond times the second of two calls, so that every measurement finds its own data in the caches.
func timeSecond(f func()) float64 {
	f()
	return float64(bench.Time(f))
}

func arithmeticKernels(v [][]float32) []timedKernel {
	dst, x, weights := v[0], v[1], []float32{.1, .1, .1, .1, .1, .1, .1, .1}
	return []timedKernel{
		{"mix-2", 12, 4, func() { Mix(dst, x, weights[:2], v[2:4]) }},
		{"mix-4", 20, 4, func() { Mix(dst, x, weights[:4], v[2:6]) }},
		{"mix-8", 36, 4, func() { Mix(dst, x, weights, v[2:]) }},
		{"axpy", 8, 4, func() { Axpy(dst, 0.001, x) }},
		{"distance", 8, 0, func() { Distance(dst, x) }},
		{"finite", 4, 0, func() { Finite(x) }},
	}
}

func codecKernels(dst, x, base []float32) []timedKernel {
	halves, levels := AppendBF16(nil, x), AppendInt8(nil, x, base, 256)
	var l Lattice
	codes, diff := make([]nibbles, len(x)/LatticeValues), make([]nibbles, len(x)/LatticeValues)
	narrow := make([][NarrowBytes]byte, len(codes))
	groups := func(x []float32, run func(i int, group *values)) func() {
		return func() {
			for i := range codes {
				run(i, (*values)(x[i*LatticeValues:]))
			}
		}
	}
	return []timedKernel{
		{"bf16-encode", 4, 2, func() { AppendBF16(halves[:0], x) }},
		{"bf16-decode", 2, 4, func() { decodeBF16(dst, halves) }},
		{"int8-encode", 8, 1, func() { AppendInt8(levels[:0], x, base, 256) }},
		{"int8-decode", 5, 4, func() { decodeInt8(dst, base, levels, 256) }},
		{"4bit-encode", 4, 0.5, groups(x, func(i int, group *values) { l.Encode(&codes[i], group, 4) })},
		{"4bit-compare", 4.5, 0.5, groups(base, func(i int, group *values) { l.Diff(&diff[i], &codes[i], group, 4) })},
		{"3bit-encode", 4, 0.4, groups(x, func(i int, group *values) {
			l.Encode(&codes[i], group, 4)
			l.Narrow(&narrow[i], &codes[i])
		})},
		{"3bit-compare", 4.4, 0.5, groups(base, func(i int, group *values) {
			l.Widen(&codes[0], &narrow[i], group, 4)
			l.Diff(&diff[i], &codes[0], group, 4)
		})},
		{"4bit-add", 4.5, 4, groups(dst, func(i int, group *values) { LatticeAdd(group, &diff[i], 0.001) })},
	}
}

// BenchmarkGradientCodes measures a chunk of a gradient that is in the cache.
func BenchmarkGradientCodes(b *testing.B) {
	r, x, sum := rand.New(rand.NewPCG(1, 0)), make([]float32, 1<<16), make([]float32, 1<<16)
	for i := range x {
		x[i] = float32(r.NormFloat64())
	}
	measure := func(name string, run func()) {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				run()
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N*len(x)), "ns/value")
		})
	}
	halves := blockCode{
		name: "bf16", encode: AppendBF16,
		add:   func(x []float32, frame []byte) { CombineBF16(x, x, frame) },
		widen: func(x []float32, frame []byte) { WidenBF16(x, frame) },
	}
	for _, c := range append([]blockCode{halves}, blockCodes...) {
		frame := c.encode(nil, x)
		measure(c.name+"-encode", func() { c.encode(frame[:0], x) })
		measure(c.name+"-add", func() { c.add(sum, frame) })
		measure(c.name+"-decode", func() { c.widen(sum, frame) })
	}
	measure("float32-add", func() { Axpy(sum, 1, x) })
}
