package worker

import (
	"fmt"
	"sync"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/batches/summing"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/node/internal/sums"
	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/train/pace"
	"github.com/starling-ml/starling/vec"
)

// Local is the Backend for a trainer in this process.
type Local struct {
	clock   *pace.Clock // nil if steps run at full speed
	initial []byte      // the trainer's state before the first step

	sums    *sums.Conversation // nil unless the peer may share batches
	replica summing.Replica

	mu      sync.Mutex // held during a step
	trainer train.Trainer
}

// NewLocal returns a backend whose steps are paced by clock, if it is not nil.
func NewLocal(trainer train.Trainer, clock *pace.Clock) (*Local, error) {
	initial, err := trainer.State()
	if err != nil {
		return nil, fmt.Errorf("state of the trainer: %w", err)
	}
	return &Local{clock: clock, initial: initial, trainer: trainer}, nil
}

// runSteps trains a block on whole batches. Paced steps follow absolute deadlines, so that oversleeping shortens the
// next sleep.
func (l *Local) runSteps(w *Worker, job consensus.Train) Result {
	r := Result{Trained: consensus.Trained{Block: job.Block, Params: vec.Clone(job.Params)}}
	l.share(job.Share)
	due := time.Now()
	for w.continues(job, r.Steps) {
		began := time.Now()
		loss, err := l.step(&r, job)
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
		if l.clock != nil {
			step := l.clock.Next()
			if job.Share.Batch > 0 {
				step = time.Duration(float64(step) * job.Share.Batch)
			}
			r.Scheduled += step
			due = due.Add(step)
			w.sleep(due, job.Block)
		}
	}
	if l.clock != nil {
		r.Late = max(0, time.Since(due))
	}
	return r
}

// share assigns the trainer its part of the pooled data.
func (l *Local) share(part consensus.Share) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s, ok := l.trainer.(train.Sharer); ok && part.Batch > 0 {
		s.Share(train.Part(part))
	}
}

// step takes the next step of a block.
func (l *Local) step(r *Result, job consensus.Train) (float32, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if f, ok := l.trainer.(train.Follower); ok && job.Clock.Gain > 0 {
		r.Course = consensus.Course{Follows: true, Rate: f.Follow(job.Clock.At(r.Steps), job.Clock.Gain)}
	}
	return l.trainer.Step(r.Params)
}

// SetTrainer replaces the trainer from the next step on.
func (l *Local) SetTrainer(trainer train.Trainer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.trainer = trainer
}

// State implements Backend. It waits for the current step.
func (l *Local) State() func() (State, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	data, err := l.trainer.State()
	return func() (State, error) { return State{Data: checkpoint.InMemory(data)}, err }
}

// Restore implements Backend.
func (l *Local) Restore(s State) error {
	defer s.Release()
	data, err := s.Data.Bytes()
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.trainer.Restore(data)
}

// Reset implements Backend. It restores the trainer's initial state.
func (l *Local) Reset() error { return l.Restore(State{Data: checkpoint.InMemory(l.initial)}) }

func (l *Local) lend() runner { return l }

func (*Local) finish() {}
