// Package worker runs blocks of local steps outside the event loop. Start at [Worker]. Its backend is either [Local],
// a trainer in this process, or [External], a training script.
package worker

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/node/internal/script"
	"github.com/starling-ml/starling/train/remote"
)

// Worker trains one block at a time on its own goroutine.
type Worker struct {
	Backend

	jobs     chan consensus.Train
	results  chan Result
	tasks    chan task
	outcomes chan Outcome
	overlaps chan func()   // work during a block
	done     chan struct{} // closed when Run returns
	wake     chan struct{} // signals a change of cancelled or halted
	nudged   chan struct{} // asks for a call of driver.idle

	cancelled atomic.Uint64 // blocks up to this one are abandoned
	cut       atomic.Uint64 // blocks up to this one end after the current step
	halted    atomic.Bool
}

// Backend executes the local steps of a Worker.
type Backend interface {
	// State requests the trainer's state. The returned function waits for it. The caller must release it.
	State() func() (State, error)
	// Restore loads the state of a checkpoint and takes ownership of it. It must be called before Worker.Run.
	Restore(State) error
	// Reset discards the optimizer state of a diverged block, which would make the next one diverge too.
	Reset() error

	// lend passes the runner to the worker goroutine.
	lend() runner
}

// runner is the part of a Backend that the worker goroutine uses.
type runner interface {
	runBlock(w *Worker, job consensus.Train) Result
	finish() // called after the last block
}

// State is the part of a trainer that a checkpoint stores.
type State struct {
	Step uint64             // local step at which Data was captured
	Data *checkpoint.Staged // optimizer state
	// Tensors is a safetensors file with a script's tensors: all of them in place, and otherwise at least those that
	// are not exchanged. It leaves out those in Frozen, which may be nil.
	Tensors, Frozen *checkpoint.Staged
	Pause           time.Duration      // for which the capture held up training
	Export          *checkpoint.Staged // content of checkpoint.ExportFile, or nil
	Buffers         *checkpoint.Staged // a safetensors file with the buffers that a script does not declare, or nil
	FrozenSum       uint64             // checksum of Frozen; 0 if unknown
}

// Release releases the files of s.
func (s State) Release() {
	s.Data.Release()
	s.Tensors.Release()
	s.Frozen.Release()
	s.Export.Release()
	s.Buffers.Release()
}

// Result is the outcome of one block.
type Result struct {
	consensus.Trained
	Busy      time.Duration // time spent computing
	Scheduled time.Duration // duration that the pace clock drew; 0 without one
	Late      time.Duration // time by which the block overran Scheduled
	NoLoss    bool          // the trainer reported no loss in this block
	Err       error         // a step failed
	Exit      *script.Exit  // set if the training script has exited for good
	Last      bool          // the trainer has ended normally
	Lost      bool          // in place: the block did not run, because the parameters are gone

	Batches, Split uint32 // see remote.Step
	LossNotFinite  bool   // see remote.Step
	reportedLoss   bool

	Hold   string // why a script limits the gain, or takes all its steps
	From   uint64 // see remote.Step
	Missed uint64 // see remote.Batch
	Seen   uint64 // see remote.Epoch

	Methods Methods // zero unless a script has reported them
}

// Methods counts the steps that have led to a script's state, by how they were taken.
type Methods = remote.Methods

// isOver reports whether a script's block must end. After a shared step, only the machine knows the next position.
func (r Result) isOver() bool { return r.Last || r.Step > 0 }

// Took returns the duration of the block, including pacing.
func (r Result) Took() time.Duration { return max(r.Busy, r.Scheduled+r.Late) }

// New returns a worker. The caller starts Run.
func New(b Backend) *Worker {
	return &Worker{
		Backend: b, jobs: make(chan consensus.Train, 1), results: make(chan Result, 1), wake: make(chan struct{}, 1),
		tasks: make(chan task, 1), outcomes: make(chan Outcome, 1), done: make(chan struct{}),
		nudged: make(chan struct{}, 1), overlaps: make(chan func(), 1),
	}
}

// Run trains the submitted blocks until Halt is called.
func (w *Worker) Run() {
	defer close(w.results)
	defer close(w.done)
	runner := w.lend()
	defer runner.finish()
	d, _ := runner.(*driver) // only an External sends tasks and nudges
	for {
		overlaps := w.overlaps
		if len(w.jobs) > 0 { // its block comes first
			overlaps = nil
		}
		select {
		case work := <-overlaps:
			work()
		case task := <-w.tasks:
			w.outcomes <- task(d)
		case <-w.nudged:
			d.idle()
		case job, ok := <-w.jobs:
			if !ok {
				if len(w.overlaps) > 0 {
					(<-w.overlaps)()
				}
				if len(w.tasks) > 0 {
					w.outcomes <- (<-w.tasks)(d)
				}
				return
			}
			if r := runner.runBlock(w, job); !w.Cancelled(job.Block) {
				w.results <- r
			}
		}
	}
}

// task is work between two blocks.
type task func(*driver) Outcome

// noBlock is the block number of a task. Only Halt interrupts it.
const noBlock = math.MaxUint64

// Outcomes delivers the results of External.Access and External.Dismiss.
func (w *Worker) Outcomes() <-chan Outcome { return w.outcomes }

// Results delivers the result of each block.
func (w *Worker) Results() <-chan Result { return w.results }

// Submit queues a block without blocking. It replaces a queued block, which must have been cancelled during a long
// step.
func (w *Worker) Submit(job consensus.Train) {
	select {
	case <-w.jobs:
	default:
	}
	w.jobs <- job
}

// Cancel abandons a block. Its result may still arrive if it was already complete.
func (w *Worker) Cancel(block uint64) {
	w.cancelled.Store(block)
	w.notify()
}

// Cut ends a block after the current step. Its result is delivered.
func (w *Worker) Cut(block uint64) {
	w.cut.Store(block)
}

// Halt cuts the current block short, delivers its result and then closes Results.
func (w *Worker) Halt() {
	w.halted.Store(true)
	w.notify()
	close(w.jobs)
}

func (w *Worker) notify() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

func (w *Worker) nudge() {
	select {
	case w.nudged <- struct{}{}:
	default:
	}
}

// Cancelled reports whether a block was cancelled.
func (w *Worker) Cancelled(block uint64) bool { return block <= w.cancelled.Load() }

func (w *Worker) interrupted(block uint64) bool { return w.halted.Load() || w.Cancelled(block) }

// continues reports whether a block takes another step after done steps. A cut block takes at least one.
func (w *Worker) continues(job consensus.Train, done int) bool {
	return done < job.Steps && !w.interrupted(job.Block) && (done == 0 || job.Block > w.cut.Load())
}

// sleep waits until due or until the block is interrupted.
func (w *Worker) sleep(due time.Time, block uint64) {
	for !w.interrupted(block) && time.Now().Before(due) {
		select {
		case <-time.After(time.Until(due)):
		case <-w.wake: // may be stale; check again
		}
	}
}
