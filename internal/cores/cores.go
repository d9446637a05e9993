// Package cores divides work on a vector among the processor's cores.
package cores

import (
	"runtime"
	"sync"
	"sync/atomic"
)

// leastValues is the shortest range that is worth waking another core.
const leastValues = 1 << 17

// Split calls run on consecutive ranges that cover [0, n), at most one per core, and waits for them.
func Split(n int, run func(lo, hi int)) {
	if n < 2*leastValues {
		run(0, n)
		return
	}
	parts := min(n/leastValues, runtime.GOMAXPROCS(0))
	size := n / parts &^ 63 // a multiple of a cache line
	var others sync.WaitGroup
	for i := range parts - 1 {
		others.Go(func() { run(i*size, (i+1)*size) })
	}
	run((parts-1)*size, n)
	others.Wait()
}

// Each calls run for each i below n, and waits. A core that is free takes the next i, so one that another process keeps
// busy does not delay the end. Cores are numbered from 0, below n.
func Each(n int, run func(core, i int)) {
	var next atomic.Int64
	var calls sync.WaitGroup
	calls.Add(n)
	work := func(core int) {
		for i := int(next.Add(1) - 1); i < n; i = int(next.Add(1) - 1) {
			run(core, i)
			calls.Done()
		}
	}
	for core := 1; core < min(n, runtime.GOMAXPROCS(0)); core++ {
		go work(core)
	}
	work(0)
	calls.Wait()
}
