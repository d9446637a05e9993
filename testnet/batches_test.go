package testnet_test

import (
	"math"
	"strings"
	"testing"

	"github.com/starling-ml/starling/testnet"
)

const sharing = `version: 1
name: sharing
peers: {count: 3, defaults: {data: all}}
topology: {graph: full}
train: {goal: sooner, batches: shared, task: {model: softmax, batch: 12}, stop: {steps: 60, time: 200s}}
output: {events: none, keep: none}
`

// Every peer takes every shared step, but its batch counts once, also if a peer restarts.
func TestSharedBatchesCountOnce(t *testing.T) {
	t.Parallel()
	for _, schedule := range []string{"[]", "[{at: 200ms, do: kill, peers: 1, restart_after: 200ms}]"} {
		s, _ := run(t, mustLoad(t, sharing, "schedule="+schedule))
		r := s.Runs[0]
		if ratio, _ := r.Metric("shared_ratio"); ratio != 1 || r.NotShared != "" {
			t.Errorf("%s: shared %v of the steps, because %q; want all", schedule, ratio, r.NotShared)
		}
		if math.Abs(float64(r.Steps)-60) > 1 { // the run stops when the first peer has taken the last step
			t.Errorf("%s: %d steps, want 60", schedule, r.Steps)
		}
		if r.Final.Models != 1 {
			t.Errorf("%s: %d final models, want 1", schedule, r.Final.Models)
		}
	}
}

func TestTheWaitForASumCountsAsWaiting(t *testing.T) {
	t.Parallel()
	s, _ := run(t, mustLoad(t, sharing, "peers.defaults.link.latency=5ms"))
	r := s.Runs[0]
	const work = 0.040 // seconds for a batch
	idle := 1 - float64(r.Steps)*work/(r.Time*float64(r.Peers))
	if idle < 0.3 || math.Abs(r.WaitingRatio-idle) > 0.05 {
		t.Errorf("the peers wait for %.2f of the time, and are idle for %.2f", r.WaitingRatio, idle)
	}
}

func TestTableSaysWhyBatchesAreNotShared(t *testing.T) {
	t.Parallel()
	for set, want := range map[string]string{
		"peers.defaults.data=iid": "set peers.defaults.data.partition: all",
		"train.goal=better":       "set train.goal: sooner",
		"train.recipe=dpsgd":      "recipe dpsgd does not share them",
		"topology.graph=star":     "set topology.graph: full",
		"train.task.batch=1":      "use train.task.batch above 1",
		"peers.count=1":           "a peer had no neighbour",

		"peers.groups=[{name: slow, select: 1-2, compute: {step: 30x}}]": "one peer trained the whole batch",
	} {
		s, _ := run(t, mustLoad(t, sharing, set))
		var table strings.Builder
		if err := s.WriteTable(&table, testnet.Style{}); err != nil {
			t.Fatal(err)
		}
		if ratio, _ := s.Runs[0].Metric("shared_ratio"); ratio > 0.5 || !strings.Contains(table.String(), want) {
			t.Errorf("%s: shared %v of the steps; want few, and %q in\n%s", set, ratio, want, &table)
		}
	}
}
