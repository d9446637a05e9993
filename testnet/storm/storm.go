// Package storm is a randomised fault-injection test in virtual time. It generates three kinds of networks from seeds.
//
// [Jobs] tests the settings of a new run, from the first step to the final model. Start reading at job.go.
//
// [Meetings] tests peers whose models have different histories. Start reading at meeting.go.
//
// [Campaign] tests all recipes and their options without a clock. [Draw] generates a manifest. [Run] injects its faults
// while checking invariants, and then checks that the peers recover, reach consensus and end. [Shrink] minimises a
// failure. Start reading at Run, then checker.go.
package storm

import (
	"context"
	"math"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/testnet"
	"github.com/starling-ml/starling/testnet/sim"
	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/vec"
)

// Finding is a violated invariant.
type Finding struct {
	Rule string // name of the invariant
	Text string // the peers, time and values involved
}

// String formats the finding on one line.
func (f Finding) String() string { return f.Rule + ": " + f.Text }

// Report is the result of a run.
type Report struct {
	Findings []Finding
	Hash     string // of all estimates after the recovery, and of the final models
	Events   uint64
	Longest  time.Duration // longest wait of any peer, counted from the latest fault
}

const (
	failureTimeout     = 5 * consensus.Second // matches real links
	checkpointInterval = consensus.Second
	frameBytes         = 3000 // about the size of the generated manifests' model
)

// Run runs a plan in virtual time and stops at the first finding. The observer may be nil.
func Run(plan *testnet.Plan, observer sim.Observer) (Report, error) {
	return runPlan(context.Background(), plan, observer)
}

func runPlan(ctx context.Context, plan *testnet.Plan, observer sim.Observer) (Report, error) {
	r := &run{checker: newChecker(ctx, plan, observer)}
	if err := r.run(); err != nil {
		return Report{}, err
	}
	report := r.report()
	report.Hash = sim.Hash(r.models)
	report.Longest = time.Duration(r.longestWait)
	return report, nil
}

// run is the state of one test.
type run struct {
	*checker
	workload workload
	failed   error
	models   [][]float32 // see Report.Hash
}

func (r *run) run() error {
	defer r.recordPanic()
	if err := r.build(); err != nil {
		return err
	}
	r.faultPhase()
	r.recoveryPhase()
	for _, m := range r.network.Live() {
		r.models = append(r.models, m.Params())
	}
	if r.ok() {
		r.models = append(r.models, r.endingPhase()...)
	}
	return r.failed
}

func (r *run) build() error {
	peers, err := r.plan.Simulated(func(vertex int) (train.Trainer, error) {
		return r.workload.newTrainer(r.plan, vertex), nil
	})
	if err != nil {
		return err
	}
	model := initialModel(r.plan)
	err = r.start(sim.Config{
		Peers: peers, Graph: r.plan.Graph, Params: model, Options: r.plan.Options, Seed: r.plan.Seed,
		FrameBytes: frameBytes, MixCost: r.plan.MixCost, Silence: failureTimeout, SaveEvery: checkpointInterval,
		Keep: r.plan.Checkpoints(), Tensors: []vec.Range{{Hi: len(model)}},
	}, r.observe)
	if err != nil {
		return err
	}
	for _, a := range r.plan.Actions {
		r.network.At(consensus.Time(a.At), func() {
			r.recordFault(r.network.Now(), a)
			if err := r.perform(a); err != nil && r.failed == nil {
				r.failed = err
			}
		})
	}
	return nil
}

func (r *run) perform(a testnet.Action) error {
	if a.Do == testnet.Attack {
		return r.setAttack(a)
	}
	return r.plan.Perform(r.network, a)
}

// checkInterval is the time between checks of the whole network.
const checkInterval = consensus.Time(consensus.Second)

// faultPhase runs until the last fault has ended.
func (r *run) faultPhase() {
	end := consensus.Time(r.plan.Stop.Time)
	for _, a := range r.plan.Actions {
		end = max(end, consensus.Time(a.At))
	}
	for checks := 1; r.network.Now() < end && r.ok(); checks++ {
		r.runUntil(min(end, r.network.Now()+checkInterval))
		r.checkProgress(r.network)
		if checks%4 == 0 { // the walk is expensive, and a leak stays visible
			r.checkQueues(r.network)
		}
	}
}

// recoveryPhase runs without faults until the peers reach consensus or stop converging.
func (r *run) recoveryPhase() {
	r.workload.recovering = true
	began := r.network.Now()
	known := began + consensus.Time(failureTimeout+consensus.Second) // all failures are detected by then
	for r.ok() && (r.network.Now() < known || !r.workload.allFrozen(r.network.Running())) {
		r.advance()
		if r.network.Now() > known+r.convergenceWindow() {
			return // the recipe keeps discarding some peer's blocks, as documented
		}
	}
	r.settledAt = r.network.Now()
	agree, since, before := r.expectsConsensus(), r.network.Now(), math.Inf(1)
	for checks := 1; r.ok(); checks++ {
		if r.anchored() {
			agree, r.pulled = false, true
		}
		r.advance()
		gap, apart := r.disagreement(r.network)
		if gap == 0 || !agree && checks >= 10 {
			break
		}
		if r.network.Now() > since+r.convergenceWindow() {
			if agree && gap > minContraction*before {
				r.failf("apart", "%s after %s without faults", apart, formatTime(r.network.Now()-began))
			}
			since, before = r.network.Now(), gap
		}
	}
	if r.ok() {
		r.checkQueues(r.network)
		r.checkMean()
	}
}

// minContraction is the largest fraction of a disagreement that may remain after a convergence window. It is lenient
// because sparse graphs with few active edges converge slowly.
const minContraction = 0.95

// advance runs for one checkInterval and checks progress.
func (r *run) advance() {
	r.runUntil(r.network.Now() + checkInterval)
	r.checkProgress(r.network)
}
