package snapshot

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/starling-ml/starling/consensus"
)

func TestCoverageOf(t *testing.T) {
	t.Parallel()
	leases := &consensus.RotaState{Pass: 3, Leases: []consensus.LeaseState{
		{Lease: consensus.Lease{Shard: 0, Issued: 1, Holder: "a", Done: 3}},
		{Lease: consensus.Lease{Shard: 1, Issued: 2, Holder: "b", Done: 1}},
		{Lease: consensus.Lease{Shard: 2, Issued: 1, Holder: "a"}}, // taken, nothing trained yet
	}}
	want := coverage{
		V: 1, Samples: 10, Shards: 3, Passes: 2,
		Partly: []shardProgress{{Shard: 0, Trained: 3, Of: 3, By: "a"}, {Shard: 1, Trained: 1, Of: 3, By: "b"}},
	}
	if diff := cmp.Diff(want, coverageOf(leases, 3, 10)); diff != "" {
		t.Error(diff)
	}
	if got := coverageOf(&consensus.RotaState{Pass: 1}, 64, 10); got.Shards != 10 || got.Passes != 0 || got.Partly == nil {
		t.Errorf("fewer samples than shards: %+v", got)
	}
}
