package sim_test

import (
	"fmt"
	"os"
	"runtime"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/test/bench"
	"github.com/starling-ml/starling/testnet/sim"
)

// BenchmarkScaleMixing mixes vectors of 100 parameters among 10,000 peers. x-small is the time of an event relative to
// that among 100 peers, which fit the processor's cache. x-split is relative to 100 such networks that take turns, and
// so shows what the size of one network costs. x-memory is the memory of a peer, relative to the small networks.
func BenchmarkScaleMixing(b *testing.B) {
	for _, recipe := range []string{"dpsgd", "auto"} {
		b.Run(recipe, func(b *testing.B) {
			small, _ := mixingNetworks(b, recipe, 1, 100)
			split, splitBytes := mixingNetworks(b, recipe, 100, 100)
			large, largeBytes := mixingNetworks(b, recipe, 1, 10_000)
			bench.Rounds(b, func() map[string]float64 {
				took := large.eventTime(3)
				return map[string]float64{
					"ns/op": took, "x-small": took / small.eventTime(300), "x-split": took / split.eventTime(3),
					"bytes/peer": largeBytes, "x-memory": largeBytes / splitBytes,
				}
			})
		})
	}
}

// networks are simulations whose clocks advance together.
type networks []*sim.Network

// mixingNetworks returns networks of degree 4 that are under way, and their bytes per peer.
func mixingNetworks(b *testing.B, recipe string, count, peers int) (all networks, bytes float64) {
	empty := heap()
	for range count {
		l := fixture{
			graph: circulant(peers, 4), law: shifted, options: consensus.Options{Recipe: recipe},
			params: make([]float32, 100), link: sim.Link{Rate: 8 * 400 / 0.01, Latency: units(0.01)},
		}
		all = append(all, l.run(b, 3))
	}
	return all, (float64(heap()) - float64(empty)) / float64(count*peers)
}

// eventTime advances the networks by some steps, a hundredth of one at a time, and returns the nanoseconds per event.
func (all networks) eventTime(steps int) float64 {
	events := uint64(0)
	took := bench.Time(func() {
		for range 100 * steps {
			for _, n := range all {
				before := n.Events()
				n.Run(n.Now() + at(0.01))
				events += n.Events() - before
			}
		}
	})
	return float64(took) / float64(events)
}

// heap returns the bytes that are in use.
func heap() uint64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// BenchmarkScaleStart measures building a network and propagating the loss of a peer.
func BenchmarkScaleStart(b *testing.B) {
	for _, peers := range []int{100, 1000, 10_000} {
		b.Run(fmt.Sprint(peers), func(b *testing.B) {
			l := fixture{graph: circulant(peers, 4), law: shifted, options: consensus.Options{Recipe: "auto"}}
			for b.Loop() {
				network := l.build(b)
				network.Run(at(0.1))
				network.Kill(number(peers / 2))
				network.Run(at(4))
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/float64(peers), "ns/peer")
		})
	}
}

// BenchmarkScaleRun runs 20 steps and the ending. x-small is the processor time of 1,000 peers over that of 100.
func BenchmarkScaleRun(b *testing.B) {
	for _, clock := range []bool{false, true} {
		b.Run(fmt.Sprint("clock=", clock), func(b *testing.B) {
			run := func(peers int) float64 {
				l := fixture{
					graph: circulant(peers, 4), law: shifted, options: consensus.Options{Recipe: "auto"},
					params: make([]float32, 100), link: sim.Link{Latency: units(0.01)}, clock: clock,
				}
				runtime.GC()
				before := bench.CPUTime(b, os.Getpid())
				l.run(b, 20).FinishAll()
				return float64(bench.CPUTime(b, os.Getpid()) - before)
			}
			bench.Rounds(b, func() map[string]float64 {
				small, large := run(100), run(1000)
				return map[string]float64{"ns/op": large, "x-small": large / small}
			})
		})
	}
}
