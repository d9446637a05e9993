package main

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"slices"
)

// paceGC makes the garbage collector reuse freed vectors promptly, unless GOGC or GOMEMLIMIT is set. By default the
// heap grows to twice its live size. An agent's large buffers hold no pointers, so collecting more often costs little.
func paceGC() {
	if os.Getenv("GOGC") == "" && os.Getenv("GOMEMLIMIT") == "" {
		adjustGC(&gcPacer{percent: 100})
	}
}

// gcPacer keeps the collector's target near the recent peak of the live heap. That rises and falls with each sum of
// gradients, and a target that followed it would return pages to the system only to fault them in again.
type gcPacer struct {
	percent int
	live    [8]uint64 // after the last collections
	count   int
}

// adjustGC sets the collector's target, and runs again after the next collection.
func adjustGC(p *gcPacer) {
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/total:bytes"}}
	metrics.Read(heap)
	if percent := p.next(heap[0].Value.Uint64(), heap[1].Value.Uint64()); percent != p.percent {
		p.percent = percent
		debug.SetGCPercent(percent)
	}
	runtime.AddCleanup(new(*byte), adjustGC, p)
}

// next allows enough garbage to pay for scanning the heap. Vectors are not scanned, so they add no headroom.
func (p *gcPacer) next(live, scanned uint64) (percent int) {
	const minGarbage = 24 << 20
	const maxPercent = 300 // a single peak, such as a copy of a state, must not hold its memory for long
	p.live[p.count%len(p.live)] = live
	p.count++
	peak := slices.Max(p.live[:])
	target := peak + min(max(minGarbage, scanned), peak)
	return int(min(max(100*(target-live)/max(live, 1), 1), maxPercent))
}
