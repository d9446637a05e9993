package storm

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/starling-ml/starling/testnet"
	"github.com/starling-ml/starling/testnet/sim"
)

// Outcome is the manifest and the report of one seed.
type Outcome struct {
	Seed     uint64
	Manifest *testnet.Manifest // nil for a job or a meeting
	Recipe   string
	Peers    int
	Report
}

// repeatEvery selects the seeds that are run twice to check determinism.
const repeatEvery = 16

// Campaign runs count seeds starting at first, in parallel, and calls report for each. Calls are not concurrent.
// If ctx is cancelled, Campaign abandons the seeds that are running and does not report them.
func Campaign(ctx context.Context, first, count uint64, report func(Outcome)) error {
	return campaign(ctx, tryManifest, first, count, report)
}

// Jobs is Campaign for networks with the settings of a new run; see job.go.
func Jobs(ctx context.Context, first, count uint64, report func(Outcome)) error {
	return campaign(ctx, tryJob, first, count, report)
}

// Meetings is Campaign for networks in which models with different histories meet; see meeting.go.
func Meetings(ctx context.Context, first, count uint64, report func(Outcome)) error {
	return campaign(ctx, tryMeeting, first, count, report)
}

// trial generates and runs the network of a seed. The observer may be nil. If ctx is cancelled, a trial returns after
// the current event, and its outcome is meaningless.
type trial func(ctx context.Context, root uint64, observer sim.Observer) (Outcome, error)

var (
	tryManifest = trial(runManifest).repeated
	tryJob      = jobTrial(drawJob).repeated
)

func campaign(ctx context.Context, try trial, first, count uint64, report func(Outcome)) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var next atomic.Uint64
	var mu sync.Mutex
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for i := next.Add(1) - 1; i < count && ctx.Err() == nil; i = next.Add(1) - 1 {
				outcome, err := try(ctx, first+i, nil)
				if err != nil || ctx.Err() != nil {
					cancel(err)
					return
				}
				mu.Lock()
				report(outcome)
				mu.Unlock()
			}
		})
	}
	workers.Wait()
	return context.Cause(ctx)
}

// Try generates and runs the network of a seed.
func Try(root uint64) (Outcome, error) { return tryManifest(context.Background(), root, nil) }

func runManifest(ctx context.Context, root uint64, observer sim.Observer) (Outcome, error) {
	o := Outcome{Seed: root, Manifest: Draw(root)}
	o.Recipe, o.Peers = string(o.Manifest.Train.Recipe), o.Manifest.Peers.Count
	plan, err := Load(o.Manifest)
	if err != nil {
		return o, err
	}
	o.Report, err = runPlan(ctx, plan, observer)
	return o, err
}

// repeated is the trial, with a second run of every repeatEvery-th seed. It adds a finding if the two differ.
func (try trial) repeated(ctx context.Context, root uint64, observer sim.Observer) (Outcome, error) {
	o, err := try(ctx, root, observer)
	if err != nil || root%repeatEvery != 0 {
		return o, err
	}
	again, err := try(ctx, root, nil)
	if again.Hash != o.Hash || again.Events != o.Events {
		o.Findings = append(o.Findings, Finding{Rule: "hash", Text: "two runs of this seed differ"})
	}
	return o, err
}
