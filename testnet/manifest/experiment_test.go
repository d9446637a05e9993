package manifest_test

import (
	"math"
	"testing"

	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/testnet/results"
)

func TestReportedTrialsUseTheBestCandidate(t *testing.T) {
	t.Parallel()
	l := mustLoad(t, small+"tune: {keys: {train.lr: [0.1, 0.2, 0.4]}, by: loss}\n")
	e := l.Experiments()[0]
	var tuning []results.Result
	keys := map[string]bool{}
	for _, trial := range e.TuningTrials() {
		p, key, err := trial.Resolve()
		if err != nil || !trial.Tuning || p.Seed == l.Seed || keys[key] {
			t.Fatalf("tuning trial %+v with key %s: %v", p, key, err)
		}
		keys[key] = true
		tuning = append(tuning, results.Result{Loss: observe.Number(math.Abs(float64(p.Task.LR) - 0.2))})
	}
	reported := e.ReportedTrials(tuning)
	if len(tuning) != 6 || len(reported) != 1 || l.Count() != 7 {
		t.Fatalf("%d tuning and %d reported trials of %d, want 6 and 1", len(tuning), len(reported), l.Count())
	}
	p, _, err := reported[0].Resolve()
	if err != nil || p.Task.LR != 0.2 || p.Tuned["train.lr"] != "0.2" || p.Label != "quorum-42" {
		t.Errorf("reported trial %+v: %v", p, err)
	}
}
