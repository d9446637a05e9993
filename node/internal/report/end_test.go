package report

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/job"
	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/node/internal/members"
	"github.com/starling-ml/starling/node/internal/worker"
	"github.com/starling-ml/starling/observe"
)

func TestLastLines(t *testing.T) {
	t.Parallel()
	model := "model      in saved; to export it: " + hint.Command("model", "export", "saved", "model.safetensors") + "\n"
	const done = "done       reached the step limit (train.stop.steps) at step "
	const alone = "result     this peer trained alone: it never averaged with another peer\n"
	for _, c := range []struct {
		end   End
		mixed bool
		want  string
	}{
		{End{Steps: 40}, false, alone + model + done + "40\n"},
		{End{Steps: 40}, true, "steps      a 40 (this peer), bee 35\n" + model + done + "40\n"},
		{ // the last checkpoint failed
			End{Steps: 90},
			false,
			"result     this peer trained its last 40 steps alone: it never averaged them with another peer\n" +
				done + "90\n",
		},
		{End{Steps: 40, Job: &job.Status{Position: 40, Speedup: 1}}, false, alone + model + done + "40\n"},
		{
			End{Steps: 40, Job: &job.Status{
				Position: 71.5, Total: 70, Steps: 40, Averaged: true, Speedup: 1.8,
				Neighbours: []job.NeighbourStatus{{Peer: "b", Steps: 38, Finished: true}, {Peer: "c", Steps: 5}},
			}},
			false,
			"result     step 70 of 70 (100 %), speed-up 1.8x over the fastest peer alone\n" +
				"steps      a 40 (this peer), bee 38, c at least 5\n" +
				"method     approximate: the peers averaged their models\n" + model + done + "70\n",
		},
	} {
		var said strings.Builder
		r := New(Config{
			Agent: &config.Config{Name: "a", Checkpoint: config.Checkpoint{Dir: "saved"}},
			Meter: observe.NewMeter(observe.MeterConfig{}), Members: members.New("a", nil, time.Minute),
			Now: func() consensus.Time { return 0 },
			Say: func(format string, args ...any) { fmt.Fprintf(&said, format+"\n", args...) },
		})
		r.Meter.SetFinished("b", "bee", 35)
		r.Meter.Emit(0, observe.Checkpoint{Outcome: "ok", Step: 40})
		r.Block(worker.Result{Trained: consensus.Trained{Steps: 40}})
		if c.mixed {
			r.Effect(consensus.Mixed{Used: []consensus.Source{{Peer: "b"}}}, 0)
		}
		c.end.Reason = "steps"
		if r.Done(c.end); said.String() != c.want {
			t.Errorf("got\n%swant\n%s", &said, c.want)
		}
	}
}
