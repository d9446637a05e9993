package report

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/node/internal/members"
	"github.com/starling-ml/starling/node/internal/worker"
	"github.com/starling-ml/starling/observe"
)

func TestMeanLossSkipsStepsWithoutOne(t *testing.T) {
	t.Parallel()
	var line string
	r := Reporter{Config: Config{
		Now: func() consensus.Time { return 0 },
		Say: func(format string, args ...any) { line = fmt.Sprintf(format, args...) },
	}}
	r.Block(worker.Result{Trained: consensus.Trained{Steps: 6}, NoLoss: true})
	r.Block(worker.Result{Trained: consensus.Trained{Steps: 2, Loss: 4}})
	if r.printProgress(Status{}); !strings.Contains(line, "loss 4.0000") {
		t.Errorf("printed %q", line)
	}
}

func TestAStragglerOfRecipeCodedPrintsItsRounds(t *testing.T) {
	t.Parallel()
	var line string
	r := Reporter{Config: Config{
		Now: func() consensus.Time { return 0 }, Options: consensus.Options{Recipe: "coded"},
		Say: func(format string, args ...any) { line = fmt.Sprintf(format, args...) },
	}}
	r.Effect(consensus.Mixed{Used: make([]consensus.Source, 3)}, 0)
	const want = "ms a round   decoding from 3 of 3 neighbours   rounds close before this peer finishes a partition"
	if r.printProgress(Status{}); !strings.HasSuffix(line, want) {
		t.Errorf("printed %q", line)
	}
}

func TestFetchWithoutDonorIsNotReportedAsTraining(t *testing.T) {
	t.Parallel()
	var said string
	r := New(Config{
		Agent: &config.Config{}, Members: members.New("a", nil, time.Minute), Now: func() consensus.Time { return 0 },
		Say:      func(format string, args ...any) { said += fmt.Sprintf(format, args...) },
		Unlinked: func() []gossip.Finding { return nil }, Meter: observe.NewMeter(observe.MeterConfig{}),
	})
	r.Fetching(consensus.Fetched{From: "b", Done: 9, Of: 32}, 0, 0)
	r.fetch.printed = time.Time{}
	r.Tick(Status{})
	if said != "fetching   waiting for the model after 9 of 32 parts; start a peer that has it (W141)" {
		t.Errorf("printed %q", said)
	}
	want := said
	said = ""
	r.fetch.printed = time.Time{}
	r.printFetch(1)
	if said != want {
		t.Errorf("with a link to another joining peer: printed %q", said)
	}
}
