package local

import (
	"testing"

	"github.com/starling-ml/starling/testnet"
)

// What the scenarios of this package achieve depends on the scheduler in real time. Their bounds hold in virtual time.
func TestScenariosInVirtualTime(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		set []string
		met func(testnet.Result) bool
	}{
		"results": {
			[]string{"train.stop.time=1m", "train.stop.steps=100"},
			func(r testnet.Result) bool {
				learned := r.Accuracy > 0.3 && r.TimeToTarget != nil
				return learned && r.InfluenceMin > 0 && r.SentBytes >= 14440 && r.Distance > 0
			},
		},
		"kill and restart": {
			[]string{
				"train.stop.time=4s",
				"schedule=[{at: 1s, do: slow, peers: 0, compute: 2x}, {at: 2s, do: kill, peers: 0, restart_after: 500ms}]",
			},
			func(r testnet.Result) bool { return r.Accuracy >= 0.3 },
		},
		"join and leave": {
			[]string{"train.stop.time=4s", joinAndLeave},
			func(r testnet.Result) bool { return r.Steps > 0 && r.InfluenceMin > 0 },
		},
		"divergence": {
			append([]string{"train.stop.time=3s"}, diverging...),
			func(r testnet.Result) bool { return r.Accuracy <= 0.3 },
		},
		"shards": {
			append([]string{"train.stop.time=1m", "train.stop.steps=150"}, sharded...),
			func(r testnet.Result) bool { return r.Passes >= 2 }, // of 90 steps each
		},
	} {
		r, err := testnet.Virtual{}.Run(t.Context(), plan(t, append(c.set, "runtime=virtual")...))
		if err != nil || !c.met(r) {
			t.Errorf("%s: error %v, result %+v", name, err, r)
		}
	}
}
