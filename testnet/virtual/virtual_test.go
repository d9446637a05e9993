package virtual

import (
	"context"
	"errors"
	"testing"

	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet/manifest"
	"github.com/starling-ml/starling/testnet/plan"
	"github.com/starling-ml/starling/testnet/results"
)

func TestStopAtSteps(t *testing.T) {
	t.Parallel()
	r, err := Virtual{}.Run(t.Context(), smallPlan(t, "train.stop.steps=10"))
	if err != nil {
		t.Fatal(err)
	}
	if r.Time < 0.36 || r.Time > 0.5 {
		t.Errorf("ten steps of 40 ms end after %g s", r.Time)
	}
}

func TestCodedStopsAtTheStepsOfItsModel(t *testing.T) {
	t.Parallel()
	var losses []float64
	for _, redundancy := range []string{"1", "3"} {
		r, err := Virtual{}.Run(t.Context(), smallPlan(t, "train.recipe=coded", "topology={graph: full}", "peers.groups=[]",
			"train.coding.redundancy="+redundancy, "train.stop.steps=10"))
		if err != nil {
			t.Fatal(err)
		}
		losses = append(losses, float64(r.Loss))
	}
	if losses[0] != losses[1] {
		t.Errorf("the losses after ten steps depend on the redundancy: %v", losses)
	}
}

func TestCancelBetweenEvaluations(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	p := smallPlan(t, "train.stop.time=8760h")
	p.Watch = func(results.Moment) { cancel() } // at time 0
	if _, err := (Virtual{}).Run(ctx, p); !errors.Is(err, context.Canceled) {
		t.Errorf("%v", err)
	}
}

func smallPlan(t *testing.T, set ...string) *plan.Plan {
	t.Helper()
	files, err := settings.Open("../manifest/testdata/small.yaml")
	if err != nil {
		t.Fatal(err)
	}
	l, err := manifest.Load(settings.Sources{Files: files, Set: set})
	if err != nil {
		t.Fatal(err)
	}
	plans, err := l.Plans()
	if err != nil {
		t.Fatal(err)
	}
	return plans[0]
}
