// Package testnet runs whole networks from a manifest. [Load] a manifest and run it as a [Job]; start reading at
// [Job.Run]. This package schedules the runs and re-exports the types of its parts:
//
//	manifest  the file format, its validation, and its expansion into plans
//	plan      one fully resolved run
//	virtual   the runtime with a simulated clock, built on sim
//	local     the runtimes with real peers on loopback
//	results   metrics, expectations and summary tables
//	rundir    the output folder
//
// Package attack holds the adversaries. Packages storm, estimate, report, eventlog and demo are tools on top.
package testnet

import (
	"context"

	"github.com/starling-ml/starling/testnet/rundir"
)

// Runtime runs one plan to completion and measures it. It writes event logs to Plan.Dir, if that is set.
type Runtime interface {
	Run(ctx context.Context, plan *Plan) (Result, error)
}

// Progress is called after each run. Calls are not concurrent.
type Progress func(done, all int, plan *Plan, result Result)

// Job is one execution of all selected runs of a manifest.
type Job struct {
	Manifest *Loaded
	Runtimes map[RuntimeName]Runtime
	Progress Progress // optional
	// Warn, if set, is called once with each warning about the data. Calls are not concurrent with those of Progress.
	Warn func(text string)
}

// Run executes the runs and checks the expectations. It returns the output folder, or "" if none is kept. Virtual runs
// execute in parallel, real-time runs one at a time. On error it also returns any results so far.
func (j Job) Run(ctx context.Context) (*Summary, string, error) {
	dir, err := rundir.Create(j.Manifest)
	if err != nil {
		return nil, "", err
	}
	s := newScheduler(j, dir)
	err = s.run(ctx)
	runs := s.finished()
	if err != nil && len(runs) == 0 {
		return nil, dir.Path(), dir.Fail(err)
	}
	summary := &Summary{V: rundir.FolderVersion, Runs: runs, Expectations: []Verdict{}, Partial: err != nil}
	if err != nil {
		return summary, dir.Path(), dir.Abort(summary, err)
	}
	summary.Expectations = j.Manifest.Verdicts(runs)
	kept, err := dir.Finish(j.Manifest, summary)
	return summary, kept, err
}
