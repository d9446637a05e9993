package node

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/node/internal/script"
	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/train/pace"
	"github.com/starling-ml/starling/vec"
)

// worker trains blocks in a goroutine of its own, one after the other.
type worker struct {
	jobs    chan consensus.Train // at most one waits
	results chan result
	wake    chan struct{} // ends a sleep; cancelled and halted say why
	clock   *pace.Clock   // nil: steps take what they take

	cancelled atomic.Uint64 // blocks up to this one are void
	cut       atomic.Uint64 // blocks up to this one end after the step that is running
	halted    atomic.Bool   // no step is begun any more

	mu      sync.Mutex // held during a step
	trainer train.Trainer
	fresh   []byte // its state at the start

	external *external // trains in the place of trainer; nil: nobody does
}

// Result is the outcome of one block.
type result struct {
	consensus.Trained
	Busy      time.Duration // time spent computing
	Scheduled time.Duration // duration that the pace clock drew; 0 without one
	Late      time.Duration // time by which the block overran Scheduled
	NoLoss    bool          // the trainer reports no loss
	Err       error         // a step failed
	Exit      *script.Exit  // set if the training script has exited for good
}

// Took returns the duration of the block, including pacing.
func (r result) Took() time.Duration { return max(r.Busy, r.Scheduled+r.Late) }

func newWorker(trainer train.Trainer, clock *pace.Clock) *worker {
	return &worker{
		jobs: make(chan consensus.Train, 1), results: make(chan result, 1),
		wake: make(chan struct{}, 1), clock: clock, trainer: trainer,
	}
}

// Run does jobs until the channel closes.
func (w *worker) Run() {
	defer close(w.results)
	train := w.runBlock
	if w.external != nil {
		train = func(job consensus.Train) result { return w.external.runBlock(w, job) }
	}
	for job := range w.jobs {
		if r := train(job); !w.Cancelled(job.Block) {
			w.results <- r
		}
	}
	if w.external != nil {
		w.external.finish()
	}
}

// Submit queues a block without blocking. It replaces a queued block, which must have been cancelled during a long
// step.
func (w *worker) Submit(job consensus.Train) {
	select {
	case <-w.jobs:
	default:
	}
	w.jobs <- job
}

// Cancel abandons a block. Its result may still arrive if it was already complete.
func (w *worker) Cancel(block uint64) {
	w.cancelled.Store(block)
	w.notify()
}

// Cut ends a block after the current step. Its result is delivered.
func (w *worker) Cut(block uint64) {
	w.cut.Store(block)
}

// Halt cuts the current block short, delivers its result and then closes Results.
func (w *worker) Halt() {
	w.halted.Store(true)
	if w.external != nil {
		w.external.BeginShutdown()
	}
	w.notify()
	close(w.jobs)
}

func (w *worker) notify() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// Cancelled reports whether a block was cancelled.
func (w *worker) Cancelled(block uint64) bool { return block <= w.cancelled.Load() }

func (w *worker) interrupted(block uint64) bool { return w.halted.Load() || w.Cancelled(block) }

// runBlock trains one block. Paced steps follow absolute deadlines, so that oversleeping shortens the next sleep.
func (w *worker) runBlock(job consensus.Train) result {
	r := result{Trained: consensus.Trained{Block: job.Block, Params: vec.Clone(job.Params)}}
	w.share(job.Share)
	due := time.Now()
	for r.Steps < job.Steps && !w.interrupted(job.Block) && (r.Steps == 0 || job.Block > w.cut.Load()) {
		began := time.Now()
		loss, err := w.step(r.Params)
		if err != nil {
			r.Err = fmt.Errorf("local step: %w", err)
			return r
		}
		if job.Drift != nil {
			vec.Axpy(r.Params, 1, job.Drift)
		}
		r.Busy += time.Since(began)
		r.Loss = loss
		r.Steps++
		if w.clock != nil {
			step := w.clock.Next()
			if job.Share.Batch > 0 {
				step = time.Duration(float64(step) * job.Share.Batch)
			}
			r.Scheduled += step
			due = due.Add(step)
			w.sleep(due, job.Block)
		}
	}
	if w.clock != nil {
		r.Late = max(0, time.Since(due))
	}
	return r
}

// share assigns the trainer its part of the pooled data.
func (w *worker) share(part consensus.Share) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if s, ok := w.trainer.(train.Sharer); ok && part.Batch > 0 {
		s.Share(train.Part(part))
	}
}

func (w *worker) step(params []float32) (float32, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.trainer.Step(params)
}

// sleep waits until due or until the block is interrupted.
func (w *worker) sleep(due time.Time, block uint64) {
	for !w.interrupted(block) {
		rest := time.Until(due)
		if rest <= 0 {
			return
		}
		timer := time.NewTimer(rest)
		select {
		case <-timer.C:
		case <-w.wake: // may be stale; check again
			timer.Stop()
		}
	}
}

// SetTrainer replaces the trainer from the next step on.
func (w *worker) SetTrainer(trainer train.Trainer) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.trainer = trainer
}

// Reset puts the trainer back to its start: what it remembers of steps that diverged would make the next ones diverge.
func (w *worker) Reset() error {
	if w.external != nil {
		w.external.diverged.Store(true)
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.trainer.Restore(w.fresh)
}

// state is the trainer's state between two steps.
func (w *worker) state() ([]byte, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.trainer.State()
}
