package worker

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/node/internal/model"
	"github.com/starling-ml/starling/node/internal/script"
	"github.com/starling-ml/starling/train/remote"
)

// External is the Backend for a trainer in another process, which attaches through train/remote. While no trainer is
// attached the current block waits, so neighbours see a slow peer, not a failed one.
type External struct {
	listener    *remote.Listener
	script      *script.Supervisor // nil unless the agent starts the trainer
	overlap     bool
	clocked     bool
	run         string
	spool       checkpoint.Spool
	result      string // see ResultPath
	fitsInPlace func(params int) bool
	turnGrace   time.Duration // tests shorten it
	say         func(format string, args ...any)
	alloc       func(n int) []byte // see SetAlloc

	// These are set once the model is known.
	model *model.Model
	mode
	inPlace *inPlace          // the mode, if it is that one
	initial *checkpoint.Index // of train.initial, or nil

	place       atomic.Pointer[remote.Place]      // position of the next block; set by the event loop
	attached    atomic.Pointer[remote.Trainer]    // copy of trainer, for other goroutines to close
	longestStep atomic.Int64                      // in nanoseconds
	position    atomic.Uint64                     // bits of the run's clock; set by the event loop
	modelAt     atomic.Uint64                     // the same for the position of the model
	savedAt     atomic.Uint64                     // modelAt when the tensors were last saved
	total       atomic.Uint64                     // see Total
	missing     atomic.Pointer[remote.Parts]      // see SetCoverage
	diverged    atomic.Bool                       // the trainer must be rolled back before the next block
	download    atomic.Pointer[Download]          // of the buffers that the trainer must get before the next block
	hasBuffers  atomic.Pointer[bool]              // of the last trainer; nil before the first
	ending      atomic.Bool                       // see BeginEnding
	settings    atomic.Pointer[map[string]string] // of the model, with those that later trainers have added
	samples     atomic.Uint64                     // that the last trainer has declared

	reserve        reserve
	bufferRequests chan bufferRequest
	offersEnded    chan struct{} // closed by EndOffers, which has then set lastOffer
	lastOffer      offer
	final          finalBuffers
	statesAsked    int // calls of State; owned by the event loop

	// The worker goroutine owns these fields while it runs; the event loop owns them before and after.
	trainer       *remote.Trainer // nil while detached
	early         *remote.Trainer // of AwaitTrainer, until a block needs it
	overlapping   bool            // the trainer is stepping without waiting for the mix
	loss          float32         // last reported loss
	warmedUp      bool            // the trainer has completed a block
	failed        bool            // the last trainer has gone without ending normally
	told          float64         // the last position that it was told
	saved         State           // restored into the next trainer that attaches
	buffersStaged bool            // saved.Buffers and offered are those of a trainer
	offered       []string        // the declared tensors that a joining peer may take
	statesServed  int             // see statesAsked
	stateRequests chan chan stateReply
	pacer         pacer

	cancel <-chan struct{} // closed when the user interrupts the run
	abort  <-chan struct{} // cancel, unless an interrupt is what ended the run
	done   chan struct{}   // closed when the worker goroutine has exited
}

// mode is the part of External that depends on who holds the parameters. See wholeModel and inPlace.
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

// OpenExternal listens for trainers and, with worker.kind exec, starts the script. The caller must then call either
// ExpectModel or AwaitModel. cancel is closed when the user interrupts the run.
func OpenExternal(
	c script.Config, listen remote.Config, spool checkpoint.Spool, cancel <-chan struct{},
) (*External, error) {
	var err error
	if listen.Result, err = spool.TempPath(); err != nil {
		return nil, err
	}
	listen.Overlaps = isLarge
	listener, err := remote.Open(listen)
	if err != nil {
		return nil, err
	}
	e := &External{
		listener: listener, overlap: c.Overlap, clocked: listen.Clocked, say: listen.Say, cancel: cancel,
		run: listen.Run, spool: spool, result: listen.Result, fitsInPlace: listen.InPlace, turnGrace: turnGrace,
		stateRequests: make(chan chan stateReply, maxStateRequests), done: make(chan struct{}),
		bufferRequests: make(chan bufferRequest, maxBufferRequests), offersEnded: make(chan struct{}),
	}
	e.place.Store(&remote.Place{})
	if c.Kind == config.KindExec {
		e.script = script.Start(c, listen.Socket, listener, e.say)
	} else {
		e.say("trainer    attaches at %s", listen.Socket)
	}
	return e, nil
}

// ExpectModel admits only trainers with the given model, that of the checkpoint that the run resumes from.
func (e *External) ExpectModel(m *model.Model) {
	if e.script != nil {
		e.script.SetResumed(true)
	}
	if e.setModel(m); !m.InPlace {
		m.Initial = make([]float32, m.Params) // the checkpoint replaces it
	}
}

func (e *External) setModel(m *model.Model) {
	e.listener.RequireIdentity(m.FullIdentity())
	e.listener.RequireModel(m.Specs)
	e.settings.Store(&m.Settings)
	e.samples.Store(m.Samples)
	e.model, e.mode = m, &wholeModel{External: e}
	if m.InPlace = e.fitsInPlace(m.Params); m.InPlace {
		e.inPlace = newInPlace(e)
		e.mode = e.inPlace
	}
}

// describe completes the model with the values of the first trainer.
func (e *External) describe() (err error) {
	if e.model.Initial, err = e.mode.begin(); err == nil {
		e.model.Frozen, err = model.HashFrozen(e.model.Specs, e.trainer.ReadTensor)
	}
	if err != nil {
		return fmt.Errorf("initial parameters: %w", err)
	}
	e.listener.RequireIdentity(e.model.FullIdentity())
	return nil
}

// ResultPath names the file in which the last trainer may leave tensors that it changed after its last step.
func (e *External) ResultPath() string { return e.result }

// Completed reports whether the script is past the end of its training.
func (e *External) Completed() bool { return e.script.Completed() }

// HasParameters reports whether the current parameters can be reached. In place, that needs an attached trainer.
func (e *External) HasParameters() bool { return e.inPlace == nil || e.attached.Load() != nil }

// SetPosition sets the step, round and data that the trainer is given next. If data is nil, it stays unchanged.
func (e *External) SetPosition(step, round uint64, data *remote.Data) {
	e.place.Store(&remote.Place{Step: step, Round: round, Data: cmp.Or(data, e.place.Load().Data)})
}

// attach makes t the current trainer.
func (e *External) attach(t *remote.Trainer) {
	e.trainer, e.overlapping, e.warmedUp, e.told = t, false, false, 0
	e.total.Store(0)
	e.attached.Store(t)
	e.failed = false
	e.script.SetCompleted(false)
	e.noteBuffers(t)
	_ = os.Remove(e.result) // an earlier trainer's result, if any, is outdated
	layout := t.Model()
	tensors := fmt.Sprintf("%d tensors", len(layout.Specs))
	if len(layout.Specs) == 1 {
		tensors = "1 tensor"
	}
	e.say("trainer    connected with %d parameters in %s (%s)", layout.Params, tensors, t)
}

// awaitTrainer blocks until a trainer attaches, the block is interrupted or the script exits for good.
func (e *External) awaitTrainer(w *Worker, block uint64) *script.Exit {
	for !w.interrupted(block) {
		if t := e.early; t != nil {
			e.early = nil
			e.attachAndResume(t)
			return nil
		}
		e.serveBufferRequests()
		select {
		case t := <-e.listener.Trainers():
			e.attachAndResume(t)
			return nil
		case <-w.wake: // may be stale; check again
		case <-w.nudged:
		case end := <-e.script.Exited():
			return &end
		}
	}
	return nil
}

// attachAndResume gives t the saved state, or releases it if it cannot continue the run.
func (e *External) attachAndResume(t *remote.Trainer) {
	e.attach(t)
	err := e.checkFrozen()
	if err == nil {
		err = e.mode.resume()
	}
	if err != nil { // it holds nothing worth saving
		notice.Refusal.Sayf(e.say, "trainer", "%v", err)
		e.release()
	} else {
		e.addSettings(t.Identity().Settings)
		e.noteSamples(t.Identity().Samples)
	}
}

// errAborted means that the trainer has taken a last turn with remote.Step.Abort.
var errAborted = errors.New("the training loop ended early")

// step runs the next step of the block that began at place.
func (e *External) step(w *Worker, place remote.Place, r *Result) error {
	e.serveBufferRequests()
	began := time.Now()
	if err := e.trainer.Go(e.current(place.After(r.Steps))); err != nil {
		return err
	}
	done, err := e.trainer.NextWhile(w.overlaps)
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
	e.longestStep.Store(max(e.longestStep.Load(), int64(took)))
	if e.count(r, done); !done.Last {
		e.stretch(w, r, began, done.Steps, place.Data)
	}
	return nil
}

// count adds reported steps to a result.
func (e *External) count(r *Result, done remote.Step) {
	r.Steps, r.Last = r.Steps+done.Steps, done.Last
	r.Batches, r.Split = cmp.Or(done.Batches, r.Batches), cmp.Or(done.Split, r.Split)
	if e.script != nil {
		e.script.MarkTrained(e.reached(r, done), done)
	}
	e.recordCourse(r, done)
	e.recordLoss(r, done)
}

func (e *External) recordLoss(r *Result, done remote.Step) {
	r.LossNotFinite = r.LossNotFinite || done.LossNotFinite
	if done.Loss != nil {
		e.loss, r.reportedLoss = float32(*done.Loss), true
	}
	r.Loss, r.NoLoss = e.loss, !r.reportedLoss
}

// detach releases the trainer after err.
func (e *External) detach(err error) {
	e.say("trainer    %v", err)
	e.attached.Store(nil)
	e.failed = !e.trainer.Left()
	e.script.SetCompleted(!e.failed)
	e.mode.leave(err)
	e.release()
}

func (e *External) release() {
	e.attached.Store(nil)
	if err := e.trainer.Release(); err != nil {
		e.say("trainer    release its memory: %v", err)
	}
	e.trainer = nil
}

// Dismiss saves the state of a trainer that has reported Result.Last or has finished its run, and releases it. It
// answers earlier calls of State. An Outcome follows when the script exits or another trainer attaches.
func (e *External) Dismiss(w *Worker, params []float32, finished bool) {
	why := script.ReasonDone
	if finished {
		why = reasonFinished
	}
	w.do(func() Outcome {
		e.pause()
		e.awaitBuffers(w, noBlock)
		e.script.SetCompleted(!e.failed)
		if whole, ok := e.mode.(*wholeModel); ok {
			whole.dismiss(params, why)
		} else {
			e.inPlace.dismiss(why)
		}
		e.serveStateRequests() // from the state that was just saved
		exit := e.awaitTrainer(w, noBlock)
		return Outcome{Exit: exit, Attached: exit == nil}
	})
}

// finish pauses the trainer so that the final checkpoint can read its state.
func (e *External) finish() {
	e.pause()
	e.receiveBuffers()
	e.serveBufferRequests()
	e.serveStateRequests()
	close(e.done)
}

// pause waits for the step of a trainer that runs ahead.
func (e *External) pause() {
	if e.trainer != nil && e.overlapping {
		e.overlapping = false
		if _, err := e.trainer.Next(); err != nil {
			e.detach(err)
		}
	}
}

// stallAfter returns the time after which a step has stalled, given the longest earlier step. The first step gets more
// time, because it may compile the model or load data.
func stallAfter(longest time.Duration) time.Duration {
	if longest == 0 {
		return time.Minute
	}
	return max(20*time.Second, 10*longest)
}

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
	case busy > stallAfter(longest):
		return text + "; unless it waits for input, worker.timeout can end it"
	}
	return ""
}

// stepGrace returns how long a trainer may take to finish its step at shutdown. In place it follows the step time,
// because a trainer that is disconnected may take all steps since the last checkpoint with it.
func (e *External) stepGrace() time.Duration {
	const least = 10 * time.Second
	if e.inPlace == nil {
		return least
	}
	return min(max(least, 2*time.Duration(e.longestStep.Load())), turnGrace).Round(time.Second)
}

// turnGrace is the additional time for a turn of the agent, which may be streaming a large state.
const turnGrace = 5 * time.Minute

// BeginShutdown disconnects the trainer unless it finishes its step within stepGrace.
func (e *External) BeginShutdown() {
	if e.script != nil {
		e.script.NoRestarts()
	}
	stepGrace := e.stepGrace()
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
		for _, grace := range []time.Duration{stepGrace, turnGrace} {
			select {
			case <-e.done:
				return
			case <-e.abort:
			case <-time.After(grace):
			}
			if t := e.attached.Load(); t != nil && t.Busy() > 0 {
				break
			}
		}
		if t := e.attached.Load(); t != nil {
			t.Close()
		}
	}()
}

// limitTurn disconnects the trainer unless the returned function is called in time. It bounds the requests that follow
// the last block. The limit allows for a state that is streamed to a slow disk.
func (e *External) limitTurn() (done func() bool) {
	const paramsPerSecond = 1e6
	limit := e.turnGrace + time.Duration(e.model.Params/paramsPerSecond)*time.Second
	return time.AfterFunc(limit, func() {
		if t := e.attached.Load(); t != nil {
			notice.Warning.Sayf(e.say, "trainer", "%s has not answered for %s", t, limit)
			t.Close()
		}
	}).Stop
}

// stop tells the trainer that the run is over, with the final parameters unless it trains in place.
func (e *External) stop(params []float32, why string) (notified bool) {
	defer e.limitTurn()()
	var err error
	if params == nil {
		err = e.trainer.Finish(e.current(*e.place.Load()), why)
	} else {
		err = e.trainer.Stop(e.current(*e.place.Load()), params, why)
	}
	if err != nil {
		e.say("trainer    %v", err)
	}
	return err == nil
}

// Close tells the trainer that its model is final, unless why is empty. It then stops the script and closes the socket.
func (e *External) Close(params []float32, why string) error {
	defer e.saved.Release()
	defer e.reserve.close()
	e.download.Swap(nil).Discard()
	if e.inPlace != nil {
		defer e.inPlace.retention.Reset()
	}
	if e.early != nil { // it never got the run's parameters
		e.trainer, why = e.early, ""
	}
	notified := e.trainer != nil && why != "" && e.stop(params, why)
	if e.trainer != nil && !notified {
		e.trainer.Close() // a client defers SIGTERM while it is connected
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
