package report

import (
	"fmt"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/job"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/gradient"
	"github.com/starling-ml/starling/internal/batches/summing"
	"github.com/starling-ml/starling/node/internal/worker"
)

func TestTheSummaryNamesSamplesAndHolds(t *testing.T) {
	t.Parallel()
	var said []string
	r := Reporter{Config: Config{
		Say: func(format string, args ...any) { said = append(said, fmt.Sprintf(format, args...)) },
	}}
	block := worker.Result{Hold: "a reason", Seen: 30}
	block.Course.MaxGain = 1
	r.Limits(block)
	r.averaged = true
	r.usage.averaged = 1
	r.Limits(worker.Result{Hold: "a bound that may never bind", Trained: protocol.Trained{
		Course: protocol.Course{MaxGain: 20},
	}})
	r.Limits(block)
	r.Limits(block)
	for _, missing := range []protocol.PartSet{"\xff", "\x03", ""} {
		r.printSamples(job.Status{Coverage: protocol.Coverage{Samples: 80, Parts: 8, Missing: missing}})
	}
	r.printSamples(job.Status{})
	s := job.Status{Follows: true, Holds: job.Holds{Steps: 200}}
	s.Holds.By[job.ByTrainer] = 100
	s.Holds.By[job.ByInterval] = 2
	r.printHolds(s)
	r.printHolds(job.Status{})
	want := []string{
		"limit      a reason",
		"samples    at least 30 of 80 were trained (37 %)",
		"samples    at least 60 of 80 were trained (75 %)",
		"samples    all 80 were trained",
		"held back  in 50 % of the steps: a reason",
		"held back  a reason",
	}
	if !slices.Equal(said, want) {
		t.Errorf("printed %q", said)
	}
}

func TestALimitOfTheGainIsReportedOnlyOnceThePeersStopSharing(t *testing.T) {
	t.Parallel()
	var said []string
	r := Reporter{Config: Config{
		Say: func(format string, args ...any) { said = append(said, fmt.Sprintf(format, args...)) },
	}}
	r.averaged = true // a shared step counts as a mix
	block := worker.Result{Hold: "the loop counts its steps", Seen: 30}
	block.Course.MaxGain = 1
	train := func(last summing.Report) {
		r.usage.count(last, true)
		r.usage.recent = []summing.Report{last}
		r.Limits(block)
		r.printSamples(job.Status{Coverage: protocol.Coverage{Samples: 80, Parts: 8, Missing: "\xff"}})
	}
	shared := protocol.Division{Portion: protocol.Portion{Of: 4}, Peers: 2}
	train(summing.Report{Division: shared, Bits: gradient.Exact, Sums: summing.Sums{All: 1}})
	train(summing.Report{Division: protocol.Division{Obstacle: "a link is too slow"}})
	want := []string{
		"samples    at least 30 of 80 were trained (37 %), as on one machine",
		"limit      the loop counts its steps",
		"samples    at least 30 of 80 were trained (37 %)",
	}
	if !slices.Equal(said, want) {
		t.Errorf("printed %q", said)
	}
}
