package coding

import (
	"math"
	"math/big"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/internal/test/property"
)

func TestFieldAgreesWithBigIntegers(t *testing.T) {
	order := big.NewInt(prime)
	if !order.ProbablyPrime(0) {
		t.Fatal("the order is not prime")
	}
	property.Check(t, func(r *rapid.T) {
		a, b, c := rapid.Uint32().Draw(r, "a"), rapid.Uint32().Draw(r, "b"), rapid.Uint32().Draw(r, "c")
		want := new(big.Int).Mul(big.NewInt(int64(a)), big.NewInt(int64(b)))
		if got := mulAdd(a, b, c); uint64(got) != want.Mod(want.Add(want, big.NewInt(int64(c))), order).Uint64() {
			r.Fatalf("mulAdd is %d, want %d", got, want)
		}
		if a%prime != 0 && mul(a, inverse(a)) != 1 {
			r.Fatalf("%d is not the inverse", inverse(a))
		}
		if n := rapid.Int64Range(-prime/2, prime/2).Draw(r, "n"); integer(element(n)) != n {
			r.Fatalf("%d comes back as %d", n, integer(element(n)))
		}
	})
}

// docs/lab/ALGORITHMS.md states these figures.
func TestPrecisionOfUpdates(t *testing.T) {
	for _, c := range []struct {
		peak       float32
		partitions int
		unit       float64
	}{{0, 8, 0x1p-25}, {1.5, 8, 0x1p-25}, {-100, 8, 0x1p-19}, {1.5, 64, 0x1p-22}} {
		s := scaleOf([]float32{c.peak}, c.partitions)
		if s.unit != c.unit || s.limit*float64(c.partitions) > prime/2 || s.limit*s.unit < 4*math.Abs(float64(c.peak)) {
			t.Errorf("%+v: %+v", c, s)
		}
	}
}

func TestEveryPartitionIsComputedRedundancyTimes(t *testing.T) {
	property.Check(t, func(r *rapid.T) {
		o := Options{
			Redundancy: rapid.IntRange(1, 8).Draw(r, "redundancy"), Clusters: rapid.IntRange(1, 70).Draw(r, "clusters"),
		}
		l := newLayout(rapid.IntRange(1, 70).Draw(r, "members"), o)
		holders := make([]int, l.partitions)
		for rank := range l.partitions {
			for _, term := range l.terms(rank) {
				if holders[term.partition]++; term.coefficient == 0 || term.partition%l.clusters != rank%l.clusters {
					r.Fatalf("%+v: rank %d has the term %+v", l, rank, term)
				}
			}
		}
		if want := min(o.Redundancy, l.partitions); slices.Min(holders) != want || slices.Max(holders) != want {
			r.Fatalf("%+v: the partitions have %v holders", l, holders)
		}
	})
}
