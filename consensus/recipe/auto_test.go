package recipe

import (
	"math"
	"testing"

	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/seed"
)

func TestSkewedLossesSlowTheFastPeerDown(t *testing.T) {
	m, _ := restore(Options{Recipe: "auto"}, protocol.State{Step: 1000}, 7000, 7000)
	for _, c := range []struct{ own, theirs, want float64 }{
		{1, 1, 1000}, {1, 1.5, 1000}, {3, 1, 1000}, {1, 3, 2000}, {1, 100, 5000}, {0, 3, 1000}, {1, 0, 1000},
	} {
		for _, n := range m.Neighbours() {
			*lossOf(n) = c.theirs
		}
		if got := (&balance{Loss: c.own}).reference(m, 1000); got != c.want {
			t.Errorf("losses %v and %v: reference step time %v, want %v", c.own, c.theirs, got, c.want)
		}
	}
}

func TestBoundStaleness(t *testing.T) {
	for s := range uint64(500) {
		r := seed.Stream(s, "terms")
		terms := make([]term, 2+r.IntN(20))
		for i := range terms {
			terms[i] = term{1 / float64(len(terms)), 1}
			if i > 0 && r.IntN(3) > 0 {
				terms[i].slowness = health.SlowRatio + 20*r.Float64()*r.Float64()
			}
		}
		boundStaleness(terms)
		var sum, slow, stale float64
		for _, x := range terms {
			if sum += x.weight; x.slowness > 1 {
				slow, stale = slow+x.weight, stale+x.weight*min(x.slowness, maxGain)
			}
			if x.weight <= 0 || x.weight > terms[0].weight {
				t.Fatalf("seed %d: weight %v beside %v of a fast peer", s, x.weight, terms[0].weight)
			}
		}
		if math.Abs(sum-1) > 1e-9 || slow > maxSlowShare+1e-9 || stale > staleBudget(len(terms))+1e-9 {
			t.Fatalf("seed %d: weights sum to %v, those of slow peers to %v, with their gains to %v", s, sum, slow, stale)
		}
	}
}
