// Package cores divides work on a vector among the processor's cores.
package cores

import (
	"runtime"
	"sync"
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
