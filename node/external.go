package node

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/vec"
)

// external trains the blocks of a worker in a process that attaches by train/remote. While nobody is
// attached the block in flight waits: to its neighbours the peer is slow, not gone.
type external struct {
	door    *remote.Door
	script  *script // the process that this agent starts; nil: somebody else does
	overlap bool
	say     func(format string, args ...any)

	place    atomic.Pointer[remote.Place]   // of the job that is next, set by the loop
	attached atomic.Pointer[remote.Trainer] // so that a trainer that hangs can be closed
	longest  atomic.Int64                   // step, in nanoseconds
	diverged atomic.Bool                    // the last block did, and the trainer remembers it

	// What follows belongs to the worker's goroutine, and to the loop's before and after.
	trainer *remote.Trainer // nil: nobody is attached
	latest  []float32       // what the trainer had at the end of the last block; nil: something else
	lent    bool            // it went on from there without waiting for the mix
	since   time.Time       // when it did
	loss    float32         // the last that was told
	tells   bool            // one was
	settled bool            // it has done a block
	memory  trainerState    // for the next trainer
	wanted  chan chan trainerState

	cancel <-chan struct{} // closes when somebody interrupts the run
	now    <-chan struct{} // the same of a run that ends by itself
	over   chan struct{}   // closes when the worker's goroutine has ended
}

// trainerState is what a checkpoint keeps of a trainer.
type trainerState struct {
	step  uint64 // at which the loop was in this state
	state []byte
	kept  []byte // tensors that are not exchanged
}

// ErrTrainer is in the error of Open and Run when a training script cannot be kept running.
var ErrTrainer = errors.New("the training script failed")

// block trains a job, from its start again whenever a trainer is lost.
func (e *external) block(w *worker, job consensus.Train) result {
	r := result{Trained: consensus.Trained{Block: job.Block}}
	for !w.ended(job.Block) {
		if e.trainer == nil {
			if r.over = e.wait(w, job.Block); r.over != nil {
				return r
			}
			continue
		}
		err := e.train(w, job, &r)
		if err == nil {
			return r
		}
		r.Steps, r.busy = 0, 0
		e.lose(err)
	}
	return r
}

// wait waits for a trainer, or for the end of the block or of the script.
func (e *external) wait(w *worker, block uint64) *ending {
	var ended <-chan ending
	if e.script != nil {
		ended = e.script.ended
	}
	for !w.ended(block) {
		select {
		case t := <-e.door.Trainers():
			e.adopt(t)
			return nil
		case <-w.wake: // maybe left from an earlier block: look again
		case end := <-ended:
			return &end
		}
	}
	return nil
}

// adopt takes a trainer on and gives it what the last one left.
func (e *external) adopt(t *remote.Trainer) {
	e.trainer, e.latest, e.lent, e.settled = t, nil, false, false
	e.attached.Store(t)
	model := t.Model()
	tensors := fmt.Sprintf("%d tensors", len(model.Specs))
	if len(model.Specs) == 1 {
		tensors = "1 tensor"
	}
	e.say("trainer    %s: %d parameters in %s", t, model.Params, tensors)
	var err error
	if e.memory.state != nil {
		err = t.Restore(e.memory.step, e.memory.state)
	} else {
		e.memory.state, err = t.State() // to go back to, should training diverge before the first checkpoint
	}
	if err != nil {
		e.lose(err)
		return
	}
	own, err := t.Kept()
	if e.memory.kept == nil {
		e.memory.kept = own
	} else if err == nil {
		if name := thawed(model.Specs, own, e.memory.kept); name != "" {
			e.say("trainer    %q is frozen and not as it was: the run goes on with what it had; --fresh starts anew", name)
		}
		err = t.SetKept(e.memory.kept)
	}
	if err != nil {
		e.lose(err)
	}
}

// lose lets a trainer go.
func (e *external) lose(err error) {
	e.inherit(err, e.place.Load().Step)
	e.say("trainer    %v", err)
	e.attached.Store(nil)
	if err := e.trainer.Release(); err != nil {
		e.say("trainer    release its memory: %v", err)
	}
	e.trainer = nil
}

// inherit keeps the state that a trainer left with its goodbye at a step.
func (e *external) inherit(err error, step uint64) {
	var bye *remote.Bye
	if errors.As(err, &bye) && bye.State != nil && step >= e.memory.step {
		e.memory.step, e.memory.state = step, bye.State
	}
}

// train does the steps of a job with the trainer that is attached. Afterwards the turn is the agent's, unless
// steps are lent.
func (e *external) train(w *worker, job consensus.Train, r *result) error {
	t, place := e.trainer, *e.place.Load()
	if err := e.start(job, r); err != nil {
		return err
	}
	if err := e.remember(); err != nil {
		return err
	}
	e.latest = nil // until the block is done
	for r.Steps < job.Steps && !w.ended(job.Block) && (r.Steps == 0 || job.Block > w.cut.Load()) {
		at := place
		at.Step += uint64(r.Steps)
		began := time.Now()
		if err := t.Go(at); err != nil {
			return err
		}
		done, err := t.Next()
		if r.Steps > 0 && t.Left() { // in the middle of a block, of which nothing is to be lost
			e.inherit(err, at.Step)
			break
		}
		if err != nil {
			return err
		}
		took := time.Since(began)
		r.busy += took
		e.longest.Store(max(e.longest.Load(), int64(took)))
		e.count(r, done)
		if job.Drift != nil {
			if err := addDrift(t, job.Drift); err != nil {
				return err
			}
		}
	}
	if w.ended(job.Block) && !w.halted.Load() {
		return nil // void: what the trainer has is of no use
	}
	params, err := t.Params()
	if err != nil {
		return err
	}
	r.Params, e.latest = params, params
	r.Untimed, e.settled = !e.settled, true // scripts load data and compile in their first steps
	if e.overlap && !w.halted.Load() && !t.Left() {
		place.Step += uint64(r.Steps)
		e.lent, e.since = true, time.Now()
		return t.Lend(place, max(0, job.Steps-1))
	}
	return nil
}

// start gives the trainer the parameters of a job. Steps that it has done since the end of the last block are
// the first ones of this, on top of what the mix made of that block.
func (e *external) start(job consensus.Train, r *result) error {
	if e.diverged.Swap(false) {
		return e.forget(job)
	}
	alone := e.latest != nil && &e.latest[0] == &job.Params[0] // there was nobody to mix with
	if e.lent {
		e.lent = false
		done, err := e.trainer.Next()
		if err != nil {
			return err
		}
		r.busy += time.Since(e.since)
		e.count(r, done)
	} else if !alone {
		return e.trainer.SetParams(job.Params)
	}
	if alone {
		return nil
	}
	return e.trainer.Move(e.latest, job.Params)
}

// forget puts the trainer back to its last checkpoint if there is one, and gives it the parameters of a job.
func (e *external) forget(job consensus.Train) error {
	if e.lent {
		e.lent = false
		if _, err := e.trainer.Next(); err != nil {
			return err
		}
	}
	if e.memory.state != nil {
		if err := e.trainer.Restore(e.memory.step, e.memory.state); err != nil {
			return err
		}
	}
	return e.trainer.SetParams(job.Params)
}

// addDrift adds a vector to the parameters between two steps.
func addDrift(t *remote.Trainer, by []float32) error {
	params, err := t.Params()
	if err != nil {
		return err
	}
	vec.Axpy(params, 1, by)
	return t.SetParams(params)
}

// count adds the steps of a trainer to a block.
func (e *external) count(r *result, done remote.Step) {
	r.Steps += done.Steps
	if e.script != nil {
		e.script.proven.Store(true)
	}
	if done.Loss != nil {
		e.loss, e.tells = float32(*done.Loss), true
	}
	r.Loss, r.silent = e.loss, !e.tells
}

// state promises the trainer's state at the beginning of the next block, which is the end of the last: the loop
// must not wait for a trainer that writes its state.
func (e *external) state() func() (trainerState, error) {
	promise := make(chan trainerState, 1)
	e.wanted <- promise
	select {
	case <-e.over: // nobody else will answer
		if err := e.remember(); err != nil {
			e.lose(err)
		}
	default:
	}
	return func() (trainerState, error) { return <-promise, nil }
}

// remember asks the trainer for its state if somebody wants it. One that is lost leaves its last.
func (e *external) remember() (err error) {
	select {
	case promise := <-e.wanted:
		if e.trainer != nil {
			err = e.ask()
		}
		promise <- e.memory
	default:
	}
	return err
}

func (e *external) ask() error {
	state, err := e.trainer.State()
	if err != nil {
		return err
	}
	kept, err := e.trainer.Kept()
	if err != nil {
		return err
	}
	e.memory = trainerState{step: e.place.Load().Step, state: state, kept: kept}
	return nil
}

// finish ends the work of the worker's goroutine: the turn is the agent's, for the last checkpoint.
func (e *external) finish() {
	if e.trainer != nil && e.lent {
		e.lent = false
		if _, err := e.trainer.Next(); err != nil {
			e.lose(err)
		}
	}
	if err := e.remember(); err != nil {
		e.lose(err)
	}
	close(e.over)
}

// keep gives this and later trainers tensors that are not exchanged.
func (e *external) keep(kept []byte) error {
	e.memory.kept = kept
	if e.trainer == nil {
		return nil
	}
	return e.trainer.SetKept(kept)
}

// A step is too long if it takes this many times as long as the longest before, and this long at least.
const (
	tooLong  = 10
	leastLag = time.Minute
)

// stalled says that the trainer has been at one step for very long. After the timeout it is given up. The loop
// calls it.
func (e *external) stalled(timeout time.Duration) string {
	t := e.attached.Load()
	if t == nil {
		return ""
	}
	busy, longest := t.Busy(), time.Duration(e.longest.Load())
	text := fmt.Sprintf("%s has been at one step for %s; the longest before took %s",
		t, busy.Round(time.Second), longest.Round(time.Millisecond))
	switch {
	case timeout > 0 && busy > timeout:
		t.Close()
		if e.script != nil {
			e.script.giveUp()
		}
		return text + ": given up after worker.timeout"
	case busy > max(leastLag, tooLong*longest):
		return text + "; worker.timeout can end it"
	}
	return ""
}

// grace is how long a trainer may take for the step that is running when the run ends. People are told of waits that
// are not unnoticed.
const (
	grace     = 10 * time.Second
	unnoticed = time.Second
)

// hurry closes a trainer that does not come to the end of its step.
func (e *external) hurry() {
	how := "another Ctrl-C ends all at once, without a checkpoint"
	select {
	case <-e.cancel:
	default:
		e.now, how = e.cancel, "Ctrl-C ends it at once"
	}
	go func() {
		defer time.AfterFunc(unnoticed, func() {
			if t := e.attached.Load(); t != nil {
				e.say("trainer    %s has up to %s to end its step; %s", t, grace, how)
			}
		}).Stop()
		select {
		case <-e.over:
			return
		case <-e.now:
		case <-time.After(grace):
		}
		if t := e.attached.Load(); t != nil {
			t.Close()
		}
	}()
}

// close tells the trainer that the run is over and stops the script. Without parameters it just goes.
func (e *external) close(params []float32, why string) error {
	told := false
	if e.trainer != nil && params != nil {
		err := e.trainer.Stop(*e.place.Load(), params, why)
		if told = err == nil; !told {
			e.say("trainer    %v", err)
		}
	}
	var err error
	if e.script != nil {
		e.script.stop(told, e.now)
	}
	if e.trainer != nil {
		err = e.trainer.Release()
	}
	return errors.Join(err, e.door.Close())
}

// ending is why a run ends with its trainer.
type ending struct {
	reason string
	err    error
}
