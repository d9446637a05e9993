package protocol

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/starling-ml/starling/internal/test/property"
)

// Merge does not depend on the order of leases or on duplicates.
func TestLeasesMergeInAnyOrder(t *testing.T) {
	t.Parallel()
	lease := rapid.Custom(func(r *rapid.T) Lease {
		n := rapid.IntRange(0, 3)
		holder := rapid.SampledFrom([]Peer{"", "a", "b"}).Draw(r, "holder")
		return Lease{Issued: n.Draw(r, "issued"), Holder: holder, Done: n.Draw(r, "done")}
	})
	property.Check(t, func(r *rapid.T) {
		received := rapid.SliceOfN(lease, 1, 6).Draw(r, "leases")
		again := append(rapid.Permutation(received).Draw(r, "order"), received[0])
		var one, other Lease
		for _, l := range received {
			one = one.Merge(l)
		}
		for _, l := range again {
			other = other.Merge(l)
		}
		if diff := cmp.Diff(one, other); diff != "" {
			r.Fatal(diff)
		}
	})
}
