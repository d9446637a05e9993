package worker

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/node/internal/model"
	"github.com/starling-ml/starling/node/internal/script"
	"github.com/starling-ml/starling/train/remote"
)

// driver conducts the trainers of an External, one after the other, and holds their saved state. It is not safe for
// concurrent use: it belongs to the worker goroutine, and custody passes it to the event loop before and after that.
type driver struct {
	*setup
	*shared
	custody *custody

	// These are set once the model is known.
	model *model.Model
	mode
	inPlace *inPlace           // the mode, if it is that one
	initial *checkpoint.Index  // of train.initial, or nil
	alloc   func(n int) []byte // see External.SetAlloc
	pacer   pacer

	trainer     *remote.Trainer // nil while detached
	early       *remote.Trainer // of External.AwaitTrainer, until a block needs it
	overlapping bool            // the trainer is stepping without waiting for the mix
	loss        float32         // last reported loss
	warmedUp    bool            // the trainer has completed a block
	failed      bool            // the last trainer has gone without ending normally
	told        float64         // the last position that it was told

	saved         State    // restored into the next trainer that attaches
	buffersStaged bool     // saved.Buffers and offered are those of a trainer
	offered       []string // the declared tensors that a joining peer may take
	statesServed  int      // see External.statesAsked
}

// mode is the part of a driver that depends on who holds the parameters. See wholeModel and inPlace.
type mode interface {
	// begin validates the parameters of the first trainer. It returns them if the agent keeps a copy.
	begin() ([]float32, error)
	// resume gives a later trainer the state of its predecessor.
	resume() error
	runBlock(w *Worker, job consensus.Train) Result
	// capture brings the saved state up to date. It may detach the trainer.
	capture() error
	// leave saves what remains of a trainer that is gone.
	leave(cause error)
}

func (d *driver) expectModel(m *model.Model) {
	if d.script != nil {
		d.script.SetResumed(true)
	}
	if d.setModel(m); !m.InPlace {
		m.Initial = make([]float32, m.Params) // the checkpoint replaces it
	}
}

func (d *driver) setModel(m *model.Model) {
	d.listener.RequireIdentity(m.FullIdentity())
	d.listener.RequireModel(m.Specs)
	d.declared.settings.Store(&m.Settings)
	d.declared.samples.Store(m.Samples)
	d.model, d.mode = m, &wholeModel{driver: d}
	if m.InPlace = d.fitsInPlace(m.Params); m.InPlace {
		d.inPlace = newInPlace(d)
		d.mode = d.inPlace
	}
}

// describe completes the model with the values of the first trainer.
func (d *driver) describe() (err error) {
	if d.model.Initial, err = d.mode.begin(); err == nil {
		d.model.Frozen, err = model.HashFrozen(d.model.Specs, d.trainer.ReadTensor)
	}
	if err != nil {
		return fmt.Errorf("initial parameters: %w", err)
	}
	d.listener.RequireIdentity(d.model.FullIdentity())
	return nil
}

// attach makes t the current trainer.
func (d *driver) attach(t *remote.Trainer) {
	d.trainer, d.overlapping, d.warmedUp, d.told = t, false, false, 0
	d.status.total.Store(0)
	d.status.attached.Store(t)
	d.failed = false
	d.script.SetCompleted(false)
	d.declared.noteBuffers(t)
	_ = os.Remove(d.result) // an earlier trainer's result, if any, is outdated
	layout := t.Model()
	tensors := fmt.Sprintf("%d tensors", len(layout.Specs))
	if len(layout.Specs) == 1 {
		tensors = "1 tensor"
	}
	d.say("trainer    connected with %d parameters in %s (%s)", layout.Params, tensors, t)
}

// awaitTrainer blocks until a trainer attaches, the block is interrupted or the script exits for good.
func (d *driver) awaitTrainer(w *Worker, block uint64) *script.Exit {
	for !w.interrupted(block) {
		if t := d.early; t != nil {
			d.early = nil
			d.attachAndResume(t)
			return nil
		}
		d.serveBufferRequests()
		select {
		case t := <-d.listener.Trainers():
			d.attachAndResume(t)
			return nil
		case <-w.wake: // may be stale; check again
		case <-w.nudged:
		case end := <-d.script.Exited():
			return &end
		}
	}
	return nil
}

// attachAndResume gives t the saved state, or releases it if it cannot continue the run.
func (d *driver) attachAndResume(t *remote.Trainer) {
	d.attach(t)
	err := d.checkFrozen()
	if err == nil {
		err = d.mode.resume()
	}
	if err != nil { // it holds nothing worth saving
		notice.Refusal.Sayf(d.say, "trainer", "%v", err)
		d.release()
	} else {
		d.declared.addSettings(t.Identity().Settings)
		d.noteSamples(t.Identity().Samples)
	}
}

// errAborted means that the trainer has taken a last turn with remote.Step.Abort.
var errAborted = errors.New("the training loop ended early")

// step runs the next step of the block that began at place.
func (d *driver) step(w *Worker, place remote.Place, r *Result) error {
	d.serveBufferRequests()
	began := time.Now()
	if err := d.trainer.Go(d.current(place.After(r.Steps))); err != nil {
		return err
	}
	done, err := d.trainer.NextWhile(w.overlaps)
	if err != nil {
		return err
	}
	if done.Abort {
		return errAborted
	}
	took := time.Since(began)
	if !done.Last {
		r.Busy += took
	}
	d.status.noteStep(took)
	if d.count(r, done); !done.Last {
		d.stretch(w, r, began, done.Steps, place.Data)
	}
	return nil
}

// count adds reported steps to a result.
func (d *driver) count(r *Result, done remote.Step) {
	r.Steps, r.Last = r.Steps+done.Steps, done.Last
	r.Batches, r.Split = cmp.Or(done.Batches, r.Batches), cmp.Or(done.Split, r.Split)
	if d.script != nil {
		d.script.MarkTrained(d.reached(r, done), done)
	}
	d.recordCourse(r, done)
	d.recordLoss(r, done)
}

func (d *driver) recordLoss(r *Result, done remote.Step) {
	r.LossNotFinite = r.LossNotFinite || done.LossNotFinite
	if done.Loss != nil {
		d.loss, r.reportedLoss = float32(*done.Loss), true
	}
	r.Loss, r.NoLoss = d.loss, !r.reportedLoss
}

// detach releases the trainer after err.
func (d *driver) detach(err error) {
	d.say("trainer    %v", err)
	d.status.attached.Store(nil)
	d.failed = !d.trainer.Left()
	d.script.SetCompleted(!d.failed)
	d.mode.leave(err)
	d.release()
}

func (d *driver) release() {
	d.status.attached.Store(nil)
	if err := d.trainer.Release(); err != nil {
		d.say("trainer    release its memory: %v", err)
	}
	d.trainer = nil
}

// dismissAndAwait releases the trainer with the final parameters, and waits for the script's exit or the next trainer.
func (d *driver) dismissAndAwait(w *Worker, params []float32, why string) Outcome {
	d.pause()
	d.awaitBuffers(w, noBlock)
	d.script.SetCompleted(!d.failed)
	if whole, ok := d.mode.(*wholeModel); ok {
		whole.dismiss(params, why)
	} else {
		d.inPlace.dismiss(why)
	}
	d.serveStateRequests() // from the state that was just saved
	exit := d.awaitTrainer(w, noBlock)
	return Outcome{Exit: exit, Attached: exit == nil}
}

// finish pauses the trainer so that the final checkpoint can read its state.
func (d *driver) finish() {
	d.pause()
	d.receiveBuffers()
	d.serveBufferRequests()
	d.serveStateRequests()
	d.custody.giveBack(d)
}

// pause waits for the step of a trainer that runs ahead.
func (d *driver) pause() {
	if d.trainer != nil && d.overlapping {
		d.overlapping = false
		if _, err := d.trainer.Next(); err != nil {
			d.detach(err)
		}
	}
}

// limitTurn disconnects the trainer unless the returned function is called in time. It bounds the requests that follow
// the last block. The limit allows for a state that is streamed to a slow disk.
func (d *driver) limitTurn() (done func() bool) {
	const paramsPerSecond = 1e6
	limit := d.turnGrace + time.Duration(d.model.Params/paramsPerSecond)*time.Second
	return time.AfterFunc(limit, func() {
		if t := d.status.attached.Load(); t != nil {
			notice.Warning.Sayf(d.say, "trainer", "%s has not answered for %s", t, limit)
			t.Close()
		}
	}).Stop
}

// stop tells the trainer that the run is over, with the final parameters unless it trains in place.
func (d *driver) stop(params []float32, why string) (notified bool) {
	defer d.limitTurn()()
	var err error
	if params == nil {
		err = d.trainer.Finish(d.current(d.position.place()), why)
	} else {
		err = d.trainer.Stop(d.current(d.position.place()), params, why)
	}
	if err != nil {
		d.say("trainer    %v", err)
	}
	return err == nil
}

func (d *driver) close(params []float32, why string, abort <-chan struct{}) error {
	defer d.saved.Release()
	defer d.reserve.close()
	d.incoming.replace(nil)
	if d.inPlace != nil {
		defer d.inPlace.retention.Reset()
	}
	if d.early != nil { // it never got the run's parameters
		d.trainer, why = d.early, ""
	}
	notified := d.trainer != nil && why != "" && d.stop(params, why)
	if d.trainer != nil && !notified {
		d.trainer.Dismiss() // a client defers SIGTERM while it is connected
	}
	var err error
	if d.script != nil {
		d.script.Stop(notified, abort)
	}
	if d.trainer != nil {
		err = d.trainer.Release()
	}
	return errors.Join(err, d.listener.Close())
}
