package storm

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/starling-ml/starling/testnet"
)

// Outcome is the manifest and the report of one seed.
type Outcome struct {
	Seed     uint64
	Manifest *testnet.Manifest // nil for a meeting
	Recipe   string
	Peers    int
	Report
}

// repeatEvery selects the seeds that are run twice to check determinism.
const repeatEvery = 16

// Campaign runs count seeds starting at first, in parallel, and calls report for each. Calls are not concurrent.
func Campaign(ctx context.Context, first, count uint64, report func(Outcome)) error {
	return campaign(ctx, Try, first, count, report)
}

// Meetings is Campaign for networks in which models with different histories meet; see meeting.go.
func Meetings(ctx context.Context, first, count uint64, report func(Outcome)) error {
	return campaign(ctx, TryMeeting, first, count, report)
}

func campaign(ctx context.Context, try func(uint64) (Outcome, error), first, count uint64, report func(Outcome)) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var next atomic.Uint64
	var mu sync.Mutex
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for i := next.Add(1) - 1; i < count && ctx.Err() == nil; i = next.Add(1) - 1 {
				outcome, err := try(first + i)
				if err != nil {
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
func Try(root uint64) (Outcome, error) {
	o := Outcome{Seed: root, Manifest: Draw(root)}
	o.Recipe, o.Peers = string(o.Manifest.Train.Recipe), o.Manifest.Peers.Count
	plan, err := Load(o.Manifest)
	if err != nil {
		return o, err
	}
	if o.Report, err = Run(plan, nil); err != nil || root%repeatEvery != 0 {
		return o, err
	}
	again, err := Run(plan, nil)
	if err == nil && (again.Hash != o.Hash || again.Events != o.Events) {
		o.Findings = append(o.Findings, Finding{Rule: "hash", Text: "two runs of this seed differ"})
	}
	return o, err
}
