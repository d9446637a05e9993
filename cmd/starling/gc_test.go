package main

import "testing"

func TestTheCollectorsTargetFollowsTheRecentPeak(t *testing.T) {
	t.Parallel()
	const mb = 1 << 20
	var p gcPacer
	target := func(live uint64) uint64 { return live * uint64(100+p.next(live*mb, mb)) / 100 }
	if small, peak, trough := target(10), target(100), target(50); small != 20 || peak != 124 || trough != 124 {
		t.Errorf("the targets are %d, %d and %d MB", small, peak, trough)
	}
	if got := target(10); got != 40 {
		t.Errorf("far below the peak, the target is %d MB", got)
	}
	for range p.live {
		target(50)
	}
	if got := target(50); got != 74 {
		t.Errorf("long after the peak, the target is %d MB", got)
	}
}
