package cores

import (
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
)

func TestSplitCoversEachValueOnce(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	for _, c := range []struct{ n, cores, ranges int }{
		{0, 4, 1}, {2*leastValues - 1, 4, 1}, {2 * leastValues, 4, 2}, {1e6 + 3, 1, 1}, {1e6 + 3, 3, 3}, {1e6, 64, 7},
	} {
		runtime.GOMAXPROCS(c.cores)
		seen := make([]byte, c.n)
		var ranges atomic.Int64
		Split(c.n, func(lo, hi int) {
			ranges.Add(1)
			for i := lo; i < hi; i++ {
				seen[i]++
			}
		})
		wrong := slices.IndexFunc(seen, func(times byte) bool { return times != 1 })
		if wrong >= 0 || ranges.Load() != int64(c.ranges) {
			t.Errorf("%+v: %d ranges; first value not seen once: %d", c, ranges.Load(), wrong)
		}
	}
}

func TestEachGivesEveryCallItsOwnCore(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4))
	for _, n := range []int{0, 1, 3, 1000} {
		seen, calls := make([]int, n), make([]int, n) // the race detector sees a core that two calls share
		Each(n, func(core, i int) {
			seen[i]++
			calls[core]++
		})
		if wrong := slices.IndexFunc(seen, func(times int) bool { return times != 1 }); wrong >= 0 {
			t.Errorf("of %d calls, number %d ran %d times", n, wrong, seen[wrong])
		}
	}
}
