package shard

import (
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/seed"
)

func TestPortionsCoverABatchOnceAndEndEarliest(t *testing.T) {
	for s := range uint64(2000) {
		r := seed.Stream(s, "portions")
		size := 1 + r.IntN(64)
		costs := make([]protocol.Cost, 1+r.IntN(12))
		for i := range costs {
			costs[i].Fixed = protocol.Duration(r.IntN(1 << r.IntN(20)))
			costs[i].Work = protocol.Duration(1 + r.IntN(1<<r.IntN(24)))
		}
		portions := Apportion(size, costs)
		next, end := 0, protocol.Duration(0)
		for i, p := range portions {
			if p.First != next || !p.Valid() {
				t.Fatalf("seed %d: portions %v overlap or leave a gap", s, portions)
			}
			next += p.Count
			if p.Count > 0 {
				end = max(end, costs[i].For(p.Fraction()))
			}
		}
		earlier := 0
		for _, cost := range costs {
			for count := 1; count <= size && cost.For(float64(count)/float64(size)) < end; count++ {
				earlier++
			}
		}
		if next != size || earlier >= size {
			t.Fatalf("seed %d: portions %v for costs %v; %d micro-batches fit in less time", s, portions, costs, earlier)
		}
	}
}

func TestCovers(t *testing.T) {
	for _, c := range []struct {
		portions []protocol.Portion
		want     bool
	}{
		{nil, false},
		{[]protocol.Portion{{First: 2, Count: 2}, {Count: 2}}, true},
		{[]protocol.Portion{{Count: 4}, {First: 1, Count: 1}}, true},
		{[]protocol.Portion{{Count: 2}, {Count: 2}, {First: 3, Count: 1}}, false},
		{[]protocol.Portion{{First: 1, Count: 3}}, false},
	} {
		if got := Covers(4, c.portions); got != c.want {
			t.Errorf("%v: got %t", c.portions, got)
		}
	}
}
