package transfer

import (
	"math"
	"testing"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

func TestRetryDelay(t *testing.T) {
	j := &joiner{service: &Service{host: &transport.Host{Timing: transport.Timing{RetryMin: time.Second}}}}
	for want, waits := range map[time.Duration][]consensus.Duration{
		0:                         {0, 0},
		3:                         {0, 7, 3},
		2 * j.service.busyDelay(): {math.MaxInt64},
	} {
		var sources []*source
		for _, wait := range waits {
			sources = append(sources, &source{offer: wire.Offer{Wait: wait}})
		}
		if got := j.retryDelay(sources); got != want {
			t.Errorf("waits %v: delay = %v, want %v", waits, got, want)
		}
	}
}

func TestChooseSnapshot(t *testing.T) {
	for _, test := range []struct {
		name   string
		rounds []uint64 // offered, one per donor
		round  uint64
		donors int
	}{
		{"no offer", nil, 0, 0},
		{"latest round", []uint64{4, 5}, 5, 1},
		{"previous round has more donors", []uint64{4, 5, 4}, 4, 2},
		{"older round has more donors", []uint64{3, 5, 3}, 5, 1},
	} {
		var sources []*source
		for _, round := range test.rounds {
			sources = append(sources, &source{offer: wire.Offer{Snapshots: []wire.Snapshot{{Round: round}}}})
		}
		if best, donors := chooseSnapshot(sources, nil); best.Round != test.round || len(donors) != test.donors {
			t.Errorf("%s: round %d from %d donors, want %d from %d", test.name, best.Round, len(donors), test.round, test.donors)
		}
	}
}
