package shard

import (
	"cmp"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
)

// Apportion divides a batch among peers with the given costs, so that the last one finishes as early as possible. The
// portions cover the batch once, and that of a slow peer may be empty.
func Apportion(parts int, costs []protocol.Cost) []protocol.Portion {
	portions := make([]protocol.Portion, len(costs))
	withOneMore := func(i int) protocol.Duration { return costs[i].For(float64(portions[i].Count+1) / float64(parts)) }
	for range parts {
		best := 0
		for i := range costs {
			if withOneMore(i) < withOneMore(best) {
				best = i
			}
		}
		portions[best].Count++
	}
	first := 0
	for i := range portions {
		portions[i].First = first
		portions[i].Of = parts
		first += portions[i].Count
	}
	return portions
}

// Covers reports whether every part of a batch is in one of the portions. It sorts them.
func Covers(parts int, portions []protocol.Portion) bool {
	slices.SortFunc(portions, func(a, b protocol.Portion) int { return cmp.Compare(a.First, b.First) })
	end := 0
	for _, p := range portions {
		if p.First <= end {
			end = max(end, p.First+p.Count)
		}
	}
	return end >= parts
}
