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
	"fmt"
	"math"
	"runtime/debug"
	"strings"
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

func runPlan(ctx context.Context, plan *testnet.Plan, observer sim.Observer) (report Report, err error) {
	r := &run{plan: plan, checker: newChecker(ctx, plan, observer)}
	defer func() {
		if broken := recover(); broken != nil {
			r.checker.failf("panic", "%v at %s in %s", broken, formatTime(r.now()), panicSites())
			report = r.report()
		}
	}()
	if err := r.build(); err != nil {
		return report, err
	}
	r.faultPhase()
	r.recoveryPhase()
	for _, m := range r.network.Live() {
		r.models = append(r.models, m.Params())
	}
	if r.checker.ok() {
		r.models = append(r.models, r.endingPhase()...)
	}
	if r.failed != nil {
		return report, r.failed
	}
	return r.report(), nil
}

// run is the state of one test.
type run struct {
	plan     *testnet.Plan
	network  *sim.Network
	checker  *checker
	workload workload
	failed   error
	models   [][]float32 // see Report.Hash
}

func (r *run) build() error {
	peers, err := r.plan.Simulated(func(vertex int) (train.Trainer, error) {
		return r.workload.newTrainer(r.plan, vertex), nil
	})
	if err != nil {
		return err
	}
	model := initialModel(r.plan)
	r.network, err = sim.New(sim.Config{
		Peers: peers, Graph: r.plan.Graph, Params: model, Options: r.plan.Options, Seed: r.plan.Seed,
		FrameBytes: frameBytes, MixCost: r.plan.MixCost, Silence: failureTimeout, SaveEvery: checkpointInterval,
		Keep: r.plan.Checkpoints(), Tensors: []vec.Range{{Hi: len(model)}}, Observe: r.checker.observe,
	})
	if err != nil {
		return err
	}
	r.checker.network = r.network
	for _, a := range r.plan.Actions {
		r.network.At(consensus.Time(a.At), func() {
			r.checker.recordFault(r.network.Now(), a)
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

// runUntil advances the simulation and records its failure as a finding.
func (r *run) runUntil(t consensus.Time) {
	r.network.Run(t)
	if err := r.network.Err(); err != nil {
		r.checker.failf("panic", "%v at %s", err, formatTime(r.now()))
	}
}

// faultPhase runs until the last fault has ended.
func (r *run) faultPhase() {
	end := consensus.Time(r.plan.Stop.Time)
	for _, a := range r.plan.Actions {
		end = max(end, consensus.Time(a.At))
	}
	for checks := 1; r.network.Now() < end && r.checker.ok(); checks++ {
		r.runUntil(min(end, r.network.Now()+checkInterval))
		r.checker.checkProgress(r.network)
		if checks%4 == 0 { // the walk is expensive, and a leak stays visible
			r.checker.checkQueues(r.network)
		}
	}
}

// recoveryPhase runs without faults until the peers reach consensus or stop converging.
func (r *run) recoveryPhase() {
	r.workload.recovering = true
	began := r.network.Now()
	known := began + consensus.Time(failureTimeout+consensus.Second) // all failures are detected by then
	for r.checker.ok() && (r.network.Now() < known || !r.workload.allFrozen(r.network.Running())) {
		r.advance()
		if r.network.Now() > known+r.checker.convergenceWindow() {
			return // the recipe keeps discarding some peer's blocks, as documented
		}
	}
	r.checker.settledAt = r.network.Now()
	agree, since, before := r.expectsConsensus(), r.network.Now(), math.Inf(1)
	for checks := 1; r.checker.ok(); checks++ {
		if r.anchored() {
			agree, r.checker.pulled = false, true
		}
		r.advance()
		gap, apart := r.checker.disagreement(r.network)
		if gap == 0 || !agree && checks >= 10 {
			break
		}
		if r.network.Now() > since+r.checker.convergenceWindow() {
			if agree && gap > minContraction*before {
				r.checker.failf("apart", "%s after %s without faults", apart, formatTime(r.network.Now()-began))
			}
			since, before = r.network.Now(), gap
		}
	}
	if r.checker.ok() {
		r.checker.checkQueues(r.network)
		r.checker.checkMean()
	}
}

// minContraction is the largest fraction of a disagreement that may remain after a convergence window. It is lenient
// because sparse graphs with few active edges converge slowly.
const minContraction = 0.95

// advance runs for one checkInterval and checks progress.
func (r *run) advance() {
	r.runUntil(r.network.Now() + checkInterval)
	r.checker.checkProgress(r.network)
}

func (r *run) report() Report {
	report := Report{Findings: r.checker.findings, Longest: time.Duration(r.checker.longestWait)}
	if r.network != nil {
		report.Hash, report.Events = sim.Hash(r.models), r.network.Events()
	}
	return report
}

func (r *run) now() consensus.Time {
	if r.network == nil {
		return 0
	}
	return r.network.Now()
}

// formatTime formats a virtual time for a finding.
func formatTime(at consensus.Time) string { return time.Duration(at).Round(time.Millisecond).String() }

// panicSites returns the innermost stack frames in package consensus.
func panicSites() string {
	var places []string
	for _, line := range strings.Split(string(debug.Stack()), "\n") {
		_, place, ours := strings.Cut(line, "/consensus/")
		if place, _, _ = strings.Cut(place, " "); ours && strings.Contains(place, ".go:") && len(places) < 4 {
			places = append(places, place)
		}
	}
	return fmt.Sprint(places)
}
