package testnet

import (
	"context"
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"sync"

	"github.com/starling-ml/starling/testnet/manifest"
	"github.com/starling-ml/starling/testnet/plan"
	"github.com/starling-ml/starling/testnet/rundir"
	"github.com/starling-ml/starling/train/task"
)

// scheduler executes the trials of a job. When the last tuning trial of an experiment ends, its reported trials go to
// the front of the queue.
type scheduler struct {
	job     Job
	dir     *rundir.Writer
	batches []*batch // one per experiment
	total   int      // number of trials

	mu        sync.Mutex // guards the fields below and the batches, and serialises calls of Progress
	changed   *sync.Cond
	ready     []queuedTrial
	running   int
	exclusive bool // a real-time trial is running and needs the whole machine
	done      int
	warned    []string
}

// batch collects the results of an experiment's current trials: first the tuning trials, then the reported ones.
type batch struct {
	experiment manifest.Experiment
	results    []Result
	reported   []bool // results[i] is that of a finished reported trial
	pending    int
}

type queuedTrial struct {
	trial manifest.Trial
	batch *batch
	index int // in batch.results
}

func (t queuedTrial) virtual() bool { return t.batch.experiment.Runtime == plan.VirtualTime }

func newScheduler(j Job, dir *rundir.Writer) *scheduler {
	s := &scheduler{job: j, dir: dir, total: j.Manifest.Count()}
	s.changed = sync.NewCond(&s.mu)
	for _, e := range j.Manifest.Experiments() {
		trials := e.TuningTrials()
		if j.Manifest.Tune == nil {
			trials = e.ReportedTrials(nil)
		}
		b := &batch{experiment: e}
		s.batches, s.ready = append(s.batches, b), append(s.ready, b.start(trials)...)
	}
	return s
}

// start resets the batch for the given trials and returns their queue entries.
func (b *batch) start(trials []manifest.Trial) []queuedTrial {
	b.results, b.reported, b.pending = make([]Result, len(trials)), make([]bool, len(trials)), len(trials)
	queued := make([]queuedTrial, len(trials))
	for i, t := range trials {
		queued[i] = queuedTrial{trial: t, batch: b, index: i}
	}
	return queued
}

// ballastBytes of memory that is never touched make the garbage collector run less often. A small simulation would
// otherwise start it hundreds of times a second, and a higher GOGC would multiply the memory of a large one.
const ballastBytes = 48 << 20

// run executes all trials and stops at the first error.
func (s *scheduler) run(ctx context.Context) error {
	defer runtime.KeepAlive(make([]byte, ballastBytes))
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(ctx, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.changed.Broadcast()
	})()
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for t, ok := s.next(ctx); ok; t, ok = s.next(ctx) {
				p, result, err := s.execute(ctx, t.trial)
				if err != nil {
					cancel(err)
				}
				s.end(t, p, result, err)
			}
		})
	}
	workers.Wait()
	return context.Cause(ctx)
}

// next waits until a trial may start. It returns false when none is left.
func (s *scheduler) next(ctx context.Context) (queuedTrial, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for ctx.Err() == nil {
		if at := s.startable(); at >= 0 {
			t := s.ready[at]
			s.ready = slices.Delete(s.ready, at, at+1)
			s.running++
			s.exclusive = !t.virtual()
			return t, true
		}
		if s.running == 0 {
			break
		}
		s.changed.Wait()
	}
	return queuedTrial{}, false
}

// startable returns the index of the trial to start now, or -1. Virtual trials go first and in parallel, then
// real-time trials one at a time.
func (s *scheduler) startable() int {
	if s.exclusive {
		return -1
	}
	if at := slices.IndexFunc(s.ready, queuedTrial.virtual); at >= 0 {
		return at
	}
	if s.running == 0 && len(s.ready) > 0 {
		return 0
	}
	return -1
}

// execute runs one trial, or loads its stored result.
func (s *scheduler) execute(ctx context.Context, t manifest.Trial) (*Plan, Result, error) {
	p, key, err := t.Resolve()
	if err != nil {
		return nil, Result{}, err
	}
	if !t.Tuning && s.job.Manifest.Output.Events != "none" {
		p.Dir = s.folder(p)
	}
	if stored, ok := s.dir.LoadResult(key); ok {
		stored.Recipe, stored.Sweep, stored.Tuned = p.Recipe, p.Sweep, p.Tuned // the labels may have changed
		return p, stored, nil
	}
	runtime := s.job.Runtimes[p.Runtime]
	if runtime == nil {
		return nil, Result{}, fmt.Errorf("%s: runtime %s is not available here", p.Label, p.Runtime)
	}
	result, err := s.runOn(ctx, runtime, p)
	if err != nil {
		return nil, Result{}, fmt.Errorf("%s: %w", p.Label, err)
	}
	if result.Orders > 0 { // a resumed job repeats the run as the manifest describes it
		return p, result, nil
	}
	return p, result, s.dir.StoreResult(key, p.Label, result)
}

// folder returns where a reported run writes its logs. A job's only run uses the job's folder.
func (s *scheduler) folder(p *Plan) string {
	if s.dir.Path() == "" || s.total == 1 {
		return s.dir.Path()
	}
	return filepath.Join(s.dir.Path(), p.Label)
}

// end records the outcome of a trial.
func (s *scheduler) end(t queuedTrial, p *Plan, result Result, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.changed.Broadcast()
	s.running--
	s.exclusive = false
	if err != nil {
		return
	}
	s.done++
	b := t.batch
	b.results[t.index], b.reported[t.index] = result, !t.trial.Tuning
	if b.pending--; b.pending == 0 && t.trial.Tuning {
		s.ready = slices.Insert(s.ready, 0, b.start(b.experiment.ReportedTrials(b.results))...)
	}
	if s.job.Progress != nil {
		s.job.Progress(s.done, s.total, p, result)
	}
}

// finished returns the results of the finished reported trials, ordered by experiment and seed.
func (s *scheduler) finished() []Result {
	var all []Result
	for _, b := range s.batches {
		for i, reported := range b.reported {
			if reported {
				all = append(all, b.results[i])
			}
		}
	}
	return all
}

// runOn runs a plan after reporting the warnings about its table.
func (s *scheduler) runOn(ctx context.Context, on Runtime, p *Plan) (Result, error) {
	if s.job.Warn == nil || p.Task.Label == "" {
		return on.Run(ctx, p)
	}
	loaded, err := task.Load(ctx, p.Task)
	if err != nil {
		return Result{}, err
	}
	defer runtime.KeepAlive(loaded) // so that the run shares the data instead of reading them again
	s.mu.Lock()
	for _, text := range loaded.Warnings() {
		if !slices.Contains(s.warned, text) {
			s.warned = append(s.warned, text)
			s.job.Warn(text)
		}
	}
	s.mu.Unlock()
	return on.Run(ctx, p)
}
