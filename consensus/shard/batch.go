package shard

import (
	"cmp"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
)

// Apportion divides a batch among peers so that the last one finishes as early as possible. times holds what each needs
// for one micro-batch, and none is 0. The portions cover the batch once, and that of a slow peer may be empty.
func Apportion(microBatches int, times []protocol.Duration) []protocol.Portion {
	portions := make([]protocol.Portion, len(times))
	withOneMore := func(i int) float64 { return float64(portions[i].Count+1) * float64(times[i]) }
	for range microBatches {
		best := 0
		for i := range times {
			if withOneMore(i) < withOneMore(best) {
				best = i
			}
		}
		portions[best].Count++
	}
	first := 0
	for i := range portions {
		portions[i].First = first
		portions[i].Of = microBatches
		first += portions[i].Count
	}
	return portions
}

// Covers reports whether every micro-batch of a batch is in one of the portions. It sorts them.
func Covers(microBatches int, portions []protocol.Portion) bool {
	slices.SortFunc(portions, func(a, b protocol.Portion) int { return cmp.Compare(a.First, b.First) })
	end := 0
	for _, p := range portions {
		if p.First <= end {
			end = max(end, p.First+p.Count)
		}
	}
	return end >= microBatches
}
