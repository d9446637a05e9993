package node

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/node/internal/model"
	"github.com/starling-ml/starling/node/internal/script"
	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/vec"
)

// External is the Backend for a trainer in another process, which attaches through train/remote. While no trainer is
// attached the current block waits, so neighbours see a slow peer, not a failed one.
type external struct {
	door    *remote.Door
	script  *script.Supervisor // nil unless the agent starts the trainer
	overlap bool
	say     func(format string, args ...any)

	place       atomic.Pointer[remote.Place]   // position of the next block; set by the event loop
	attached    atomic.Pointer[remote.Trainer] // copy of trainer, for other goroutines to close
	longestStep atomic.Int64                   // in nanoseconds
	diverged    atomic.Bool                    // the trainer must be rolled back before the next block

	// The worker goroutine owns these fields while it runs; the event loop owns them before and after.
	trainer       *remote.Trainer // nil while detached
	latest        []float32       // the trainer's parameters after the last block; nil if unknown
	overlapping   bool            // the trainer is stepping without waiting for the mix
	overlapStart  time.Time
	loss          float32 // last reported loss
	hasLoss       bool
	warmedUp      bool         // the trainer has completed a block
	saved         trainerState // restored into the next trainer that attaches
	stateRequests chan chan trainerState

	cancel <-chan struct{} // closed when the user interrupts the run
	abort  <-chan struct{} // cancel, unless an interrupt is what ended the run
	done   chan struct{}   // closed when the worker goroutine has exited
}

// State is the part of a trainer that a checkpoint stores.
type trainerState struct {
	Step uint64 // local step at which Data was captured
	Data []byte
	Kept []byte // tensors that are not exchanged
}

// runBlock trains one block, starting over whenever the trainer disconnects.
func (e *external) runBlock(w *worker, job consensus.Train) result {
	r := result{Trained: consensus.Trained{Block: job.Block}}
	for !w.interrupted(job.Block) {
		if e.trainer == nil {
			if r.Exit = e.awaitTrainer(w, job.Block); r.Exit != nil {
				return r
			}
			continue
		}
		err := e.runSteps(w, job, &r)
		if err == nil {
			return r
		}
		r.Steps, r.Busy = 0, 0
		e.detach(err)
	}
	return r
}

// awaitTrainer blocks until a trainer attaches, the block is interrupted or the script exits for good.
func (e *external) awaitTrainer(w *worker, block uint64) *script.Exit {
	for !w.interrupted(block) {
		select {
		case t := <-e.door.Trainers():
			e.attach(t)
			return nil
		case <-w.wake: // may be stale; check again
		case end := <-e.script.Exited():
			return &end
		}
	}
	return nil
}

// attach makes t the current trainer and restores the state of its predecessor.
func (e *external) attach(t *remote.Trainer) {
	e.trainer, e.latest, e.overlapping, e.warmedUp = t, nil, false, false
	e.attached.Store(t)
	layout := t.Model()
	tensors := fmt.Sprintf("%d tensors", len(layout.Specs))
	if len(layout.Specs) == 1 {
		tensors = "1 tensor"
	}
	e.say("trainer    %s: %d parameters in %s", t, layout.Params, tensors)
	var err error
	if e.saved.Data != nil {
		err = t.Restore(e.saved.Step, e.saved.Data)
	} else {
		e.saved.Data, err = t.State() // rollback point until the first checkpoint
	}
	if err != nil {
		e.detach(err)
		return
	}
	own, err := t.Kept()
	if e.saved.Kept == nil {
		e.saved.Kept = own
	} else if err == nil {
		if name := model.ChangedFrozen(layout.Specs, own, e.saved.Kept); name != "" {
			e.say("trainer    %q is frozen and not as it was: the run goes on with what it had; --fresh starts anew", name)
		}
		err = t.SetKept(e.saved.Kept)
	}
	if err != nil {
		e.detach(err)
	}
}

// detach releases the trainer after err.
func (e *external) detach(err error) {
	e.saveByeState(err, e.place.Load().Step)
	e.say("trainer    %v", err)
	e.attached.Store(nil)
	if err := e.trainer.Release(); err != nil {
		e.say("trainer    release its memory: %v", err)
	}
	e.trainer = nil
}

// saveByeState keeps the state that a trainer sent when it disconnected at the given step.
func (e *external) saveByeState(err error, step uint64) {
	var bye *remote.Bye
	if errors.As(err, &bye) && bye.State != nil && step >= e.saved.Step {
		e.saved.Step, e.saved.Data = step, bye.State
	}
}

// runSteps runs the steps of a block on the attached trainer. The trainer is paused afterwards, unless overlap is on.
func (e *external) runSteps(w *worker, job consensus.Train, r *result) error {
	t, place := e.trainer, *e.place.Load()
	if err := e.loadParams(job, r); err != nil {
		return err
	}
	if err := e.serveStateRequest(); err != nil {
		return err
	}
	e.latest = nil // until the block is done
	for r.Steps < job.Steps && !w.interrupted(job.Block) && (r.Steps == 0 || job.Block > w.cut.Load()) {
		at := place
		at.Step += uint64(r.Steps)
		began := time.Now()
		if err := t.Go(at); err != nil {
			return err
		}
		done, err := t.Next()
		if r.Steps > 0 && t.Left() { // keep the steps done so far
			e.saveByeState(err, at.Step)
			break
		}
		if err != nil {
			return err
		}
		took := time.Since(began)
		r.Busy += took
		e.longestStep.Store(max(e.longestStep.Load(), int64(took)))
		e.count(r, done)
		if job.Drift != nil {
			if err := addDrift(t, job.Drift); err != nil {
				return err
			}
		}
	}
	if w.interrupted(job.Block) && !w.halted.Load() {
		return nil // cancelled: discard the result
	}
	params, err := t.Params()
	if err != nil {
		return err
	}
	r.Params, e.latest = params, params
	r.Untimed, e.warmedUp = !e.warmedUp, true // scripts load data and compile in their first steps
	if e.overlap && !w.halted.Load() && !t.Left() {
		place.Step += uint64(r.Steps)
		e.overlapping, e.overlapStart = true, time.Now()
		return t.Lend(place, max(0, job.Steps-1))
	}
	return nil
}

// loadParams sends the block's parameters to the trainer. With overlap, the steps taken since the last block count
// towards this one, and the mix is applied as a delta.
func (e *external) loadParams(job consensus.Train, r *result) error {
	if e.diverged.Swap(false) {
		return e.rollBack(job)
	}
	alone := e.latest != nil && &e.latest[0] == &job.Params[0] // no mix changed the parameters
	if e.overlapping {
		e.overlapping = false
		done, err := e.trainer.Next()
		if err != nil {
			return err
		}
		r.Busy += time.Since(e.overlapStart)
		e.count(r, done)
	} else if !alone {
		return e.trainer.SetParams(job.Params)
	}
	if alone {
		return nil
	}
	return e.trainer.Move(e.latest, job.Params)
}

// rollBack restores the trainer's last saved state, if any, and sends it the block's parameters.
func (e *external) rollBack(job consensus.Train) error {
	if e.overlapping {
		e.overlapping = false
		if _, err := e.trainer.Next(); err != nil {
			return err
		}
	}
	if e.saved.Data != nil {
		if err := e.trainer.Restore(e.saved.Step, e.saved.Data); err != nil {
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

// count adds reported steps to a result.
func (e *external) count(r *result, done remote.Step) {
	r.Steps += done.Steps
	if e.script != nil {
		e.script.MarkTrained()
	}
	if done.Loss != nil {
		e.loss, e.hasLoss = float32(*done.Loss), true
	}
	r.Loss, r.NoLoss = e.loss, !e.hasLoss
}

// State implements Backend. The worker goroutine captures the state at the next block boundary, so that the event loop
// never waits for the trainer.
func (e *external) State() func() (trainerState, error) {
	promise := make(chan trainerState, 1)
	e.stateRequests <- promise
	select {
	case <-e.done: // the worker goroutine has exited
		if err := e.serveStateRequest(); err != nil {
			e.detach(err)
		}
	default:
	}
	return func() (trainerState, error) { return <-promise, nil }
}

// serveStateRequest answers a pending call of State. Without a trainer it returns the last saved state.
func (e *external) serveStateRequest() (err error) {
	select {
	case promise := <-e.stateRequests:
		if e.trainer != nil {
			err = e.fetchState()
		}
		promise <- e.saved
	default:
	}
	return err
}

func (e *external) fetchState() error {
	state, err := e.trainer.State()
	if err != nil {
		return err
	}
	kept, err := e.trainer.Kept()
	if err != nil {
		return err
	}
	e.saved = trainerState{Step: e.place.Load().Step, Data: state, Kept: kept}
	return nil
}

// finish pauses the trainer so that the final checkpoint can read its state.
func (e *external) finish() {
	if e.trainer != nil && e.overlapping {
		e.overlapping = false
		if _, err := e.trainer.Next(); err != nil {
			e.detach(err)
		}
	}
	if err := e.serveStateRequest(); err != nil {
		e.detach(err)
	}
	close(e.done)
}

// SetKept sets the tensors that are not exchanged, for the current trainer and later ones.
func (e *external) SetKept(kept []byte) error {
	e.saved.Kept = kept
	if e.trainer == nil {
		return nil
	}
	return e.trainer.SetKept(kept)
}

// A step has stalled once it exceeds both stallFactor times the longest earlier step and minStall.
const (
	stallFactor = 10
	minStall    = time.Minute
)

// CheckStall returns a warning if the current step has stalled, or "". A trainer that exceeds a non-zero timeout is
// disconnected and its script restarted.
func (e *external) CheckStall(timeout time.Duration) string {
	t := e.attached.Load()
	if t == nil {
		return ""
	}
	busy, longest := t.Busy(), time.Duration(e.longestStep.Load())
	text := fmt.Sprintf("%s has been at one step for %s; the longest before took %s",
		t, busy.Round(time.Second), longest.Round(time.Millisecond))
	switch {
	case timeout > 0 && busy > timeout:
		t.Close()
		if e.script != nil {
			e.script.Restart()
		}
		return text + ": given up after worker.timeout"
	case busy > max(minStall, stallFactor*longest):
		return text + "; worker.timeout can end it"
	}
	return ""
}

// stepGrace is how long a trainer may take to finish its step at shutdown.
const stepGrace = 10 * time.Second

// BeginShutdown disconnects the trainer unless it finishes its step within stepGrace.
func (e *external) BeginShutdown() {
	how := "another Ctrl-C ends all at once, without a checkpoint"
	select {
	case <-e.cancel:
	default:
		e.abort, how = e.cancel, "Ctrl-C ends it at once"
	}
	go func() {
		defer time.AfterFunc(script.NoticeAfter, func() {
			if t := e.attached.Load(); t != nil {
				e.say("trainer    %s has up to %s to end its step; %s", t, stepGrace, how)
			}
		}).Stop()
		select {
		case <-e.done:
			return
		case <-e.abort:
		case <-time.After(stepGrace):
		}
		if t := e.attached.Load(); t != nil {
			t.Close()
		}
	}()
}

// Close sends the final parameters, if not nil, to the trainer, then stops the script and closes the socket.
func (e *external) Close(params []float32, why string) error {
	told := false
	if e.trainer != nil && params != nil {
		err := e.trainer.Stop(*e.place.Load(), params, why)
		if told = err == nil; !told {
			e.say("trainer    %v", err)
		}
	}
	var err error
	if e.script != nil {
		e.script.Stop(told, e.abort)
	}
	if e.trainer != nil {
		err = e.trainer.Release()
	}
	return errors.Join(err, e.door.Close())
}
