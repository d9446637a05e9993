package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/node/internal/model"
	"github.com/starling-ml/starling/node/internal/script"
	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/train/tensor"
)

// External is the Backend for a trainer in another process, which attaches through train/remote. While no trainer is
// attached the current block waits, so neighbours see a slow peer, not a failed one.
type External struct {
	listener *remote.Door
	script   *script.Supervisor // nil unless the agent starts the trainer
	overlap  bool
	say      func(format string, args ...any)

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
	warmedUp      bool  // the trainer has completed a block
	saved         State // restored into the next trainer that attaches
	stateRequests chan chan State

	cancel <-chan struct{} // closed when the user interrupts the run
	abort  <-chan struct{} // cancel, unless an interrupt is what ended the run
	done   chan struct{}   // closed when the worker goroutine has exited
}

// OpenExternal listens for trainers and, with worker.kind exec, starts the script. The caller must then call either
// ExpectModel or AwaitModel. cancel is closed when the user interrupts the run.
func OpenExternal(c config.Worker, listen remote.Config, cancel <-chan struct{}) (*External, error) {
	listener, err := remote.Open(listen)
	if err != nil {
		return nil, err
	}
	e := &External{
		listener: listener, overlap: c.Overlap, say: listen.Say, cancel: cancel,
		stateRequests: make(chan chan State, 1), done: make(chan struct{}),
	}
	e.place.Store(&remote.Place{})
	if c.Kind == config.KindExec {
		e.script = script.Start(c, listen.Socket, listener, e.say)
	} else {
		e.say("trainer    attaches at %s", listen.Socket)
	}
	return e, nil
}

// ExpectModel admits only trainers with the given tensors, those of the checkpoint that the run resumes from.
func (e *External) ExpectModel(specs []tensor.Spec) {
	if e.script != nil {
		e.script.SetResumed(true)
	}
	e.listener.Want(specs)
}

// AwaitModel waits for the first trainer and returns its model, which later trainers must match.
func (e *External) AwaitModel() (*model.Model, error) {
	if e.script != nil {
		e.script.SetResumed(false)
		e.say("trainer    %s; the mesh opens once it has declared its model", e.script)
	}
	select {
	case t := <-e.listener.Trainers():
		initial, err := t.Initial()
		if err != nil {
			return nil, fmt.Errorf("initial parameters: %w", err)
		}
		e.attach(t)
		e.listener.Want(t.Model().Specs)
		m := &model.Model{Layout: t.Model(), Initial: initial, Source: t.String()}
		m.HashFrozen(e.saved.Kept)
		return m, nil
	case exit := <-e.script.Exited():
		if exit.Err == nil {
			exit.Err = fmt.Errorf("%w: %s ended without joining: call starling.wrap in it (docs/PYTORCH.md), or attach "+
				"as docs/TRAINER.md says", script.ErrFailed, e.script)
		}
		return nil, exit.Err
	case <-e.cancel:
		return nil, context.Canceled
	}
}

// SetPosition sets the step, round and data that the trainer is given next. If data is nil, it stays unchanged.
func (e *External) SetPosition(step, round uint64, data *remote.Data) {
	e.place.Store(&remote.Place{Step: step, Round: round, Data: cmp.Or(data, e.place.Load().Data)})
}

// attach makes t the current trainer and restores the state of its predecessor.
func (e *External) attach(t *remote.Trainer) {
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
			e.say("trainer    %q is frozen but has changed: keeping the saved values; --fresh starts anew", name)
		}
		err = t.SetKept(e.saved.Kept)
	}
	if err != nil {
		e.detach(err)
	}
}

// detach releases the trainer after err.
func (e *External) detach(err error) {
	e.saveByeState(err, e.place.Load().Step)
	e.say("trainer    %v", err)
	e.attached.Store(nil)
	if err := e.trainer.Release(); err != nil {
		e.say("trainer    release its memory: %v", err)
	}
	e.trainer = nil
}

// finish pauses the trainer so that the final checkpoint can read its state.
func (e *External) finish() {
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

// A step has stalled once it exceeds both stallFactor times the longest earlier step and minStall.
const (
	stallFactor = 10
	minStall    = time.Minute
)

// CheckStall returns a warning if the current step has stalled, or "". A trainer that exceeds a non-zero timeout is
// disconnected and its script restarted.
func (e *External) CheckStall(timeout time.Duration) string {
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
		return text + ": disconnected after worker.timeout"
	case busy > max(minStall, stallFactor*longest):
		return text + "; worker.timeout can end it"
	}
	return ""
}

// stepGrace is how long a trainer may take to finish its step at shutdown.
const stepGrace = 10 * time.Second

// BeginShutdown disconnects the trainer unless it finishes its step within stepGrace.
func (e *External) BeginShutdown() {
	how := "a second Ctrl-C exits at once, without a checkpoint"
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
func (e *External) Close(params []float32, why string) error {
	notified := false
	if e.trainer != nil && params != nil {
		err := e.trainer.Stop(*e.place.Load(), params, why)
		if notified = err == nil; !notified {
			e.say("trainer    %v", err)
		}
	}
	var err error
	if e.script != nil {
		e.script.Stop(notified, e.abort)
	}
	if e.trainer != nil {
		err = e.trainer.Release()
	}
	return errors.Join(err, e.listener.Close())
}
