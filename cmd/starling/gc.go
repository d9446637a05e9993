package main

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// paceGC makes the garbage collector reuse freed vectors promptly, unless GOGC or GOMEMLIMIT is set. By default the
// heap grows to twice its live size. An agent's large buffers hold no pointers, so collecting more often costs little.
func paceGC() {
	if os.Getenv("GOGC") == "" && os.Getenv("GOMEMLIMIT") == "" {
		adjustGC(100)
	}
}

// adjustGC sets the collector's target, and runs again after the next collection.
func adjustGC(current int) {
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/total:bytes"}}
	metrics.Read(heap)
	percent := gcPercent(heap[0].Value.Uint64(), heap[1].Value.Uint64())
	if percent != current {
		debug.SetGCPercent(percent)
	}
	runtime.AddCleanup(new(*byte), adjustGC, percent)
}

// gcPercent allows enough garbage to pay for scanning the heap. Vectors are not scanned, so they add no headroom.
func gcPercent(live, scanned uint64) int {
	const minGarbage = 24 << 20
	return int(min(max(100*max(minGarbage, scanned)/max(live, 1), 1), 100))
}
