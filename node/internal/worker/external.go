package worker

import (
	"cmp"
	"encoding/hex"
	"io"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/node/internal/model"
	"github.com/starling-ml/starling/node/internal/script"
	"github.com/starling-ml/starling/train/pace"
	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/train/tensor"
)

// External is the Backend for a trainer in another process, which attaches through train/remote. While no trainer is
// attached the current block waits, so neighbours see a slow peer, not a failed one.
//
// External belongs to the event loop, and never talks to a trainer. That is the job of its driver, which belongs to the
// worker goroutine. The two have only setup and shared in common.
type External struct {
	*setup
	*shared
	custody *custody

	// These are set once the model is known.
	model      *model.Model
	runOverlap func(consensus.Access) consensus.Accessed // for the worker goroutine to call; in place only

	excusedAt   time.Time       // see ExcuseStep
	statesAsked int             // calls of State
	abort       <-chan struct{} // cancel, unless an interrupt is what ended the run
}

// setup never changes after OpenExternal.
type setup struct {
	listener    *remote.Listener
	script      *script.Supervisor // nil unless the agent starts the trainer
	overlap     bool
	clocked     bool
	run         string
	spool       checkpoint.Spool
	result      string // see External.ResultPath
	fitsInPlace func(params int) bool
	turnGrace   time.Duration // tests shorten it
	say         func(format string, args ...any)
	cancel      <-chan struct{} // closed when the user interrupts the run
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
	s := &setup{
		listener: listener, overlap: c.Overlap, clocked: listen.Clocked, say: listen.Say, cancel: cancel,
		run: listen.Run, spool: spool, result: listen.Result, fitsInPlace: listen.InPlace, turnGrace: turnGrace,
	}
	if c.Kind == config.KindExec {
		s.script = script.Start(c, listen.Socket, listener, s.say)
	} else {
		s.say("trainer    attaches at %s", listen.Socket)
	}
	return newExternal(s), nil
}

func newExternal(s *setup) *External {
	e := &External{setup: s, shared: newShared(), custody: &custody{returned: make(chan struct{})}}
	e.custody.held.Store(&driver{setup: s, shared: e.shared, custody: e.custody})
	return e
}

// The following methods must be called before Worker.Run.

// ExpectModel admits only trainers with the given model, that of the checkpoint that the run resumes from.
func (e *External) ExpectModel(m *model.Model) {
	e.custody.driver().expectModel(m)
	e.noteModel()
}

// AwaitModel waits for the first trainer and returns its model, which later trainers must match.
func (e *External) AwaitModel() (*model.Model, error) {
	defer e.noteModel()
	return e.custody.driver().awaitModel()
}

func (e *External) noteModel() {
	d := e.custody.driver()
	if e.model = d.model; d.inPlace != nil {
		e.runOverlap = d.inPlace.overlap
	}
}

// AwaitTrainer waits for the first trainer, after ExpectModel. The first block gives it the state of the checkpoint.
func (e *External) AwaitTrainer() error { return e.custody.driver().awaitEarly() }

// SetInitial gives the tensors of train.initial to the current trainer, and to later ones until a state is saved.
func (e *External) SetInitial(tensors *checkpoint.Index) error {
	return e.custody.driver().setInitial(tensors)
}

// WriteModel writes the tensors of the first trainer as a safetensors file that SetInitial accepts.
func (e *External) WriteModel(out io.Writer) error { return e.custody.driver().writeModel(out) }

// SetPace makes every step last at least the time that clock draws, except for those that shared counts.
func (e *External) SetPace(clock *pace.Clock, shared func() uint64) {
	e.custody.driver().pacer = pacer{clock: clock, shared: shared}
}

// SetAlloc sets the source of the buffers for asks and answers. The model must be trained in place.
func (e *External) SetAlloc(alloc func(n int) []byte) {
	d := e.custody.driver()
	d.alloc = alloc
	d.inPlace.store.Alloc = alloc
}

// Restore implements Backend. The next trainer to attach receives the state.
func (e *External) Restore(s State) error {
	e.custody.driver().restore(s)
	return nil
}

// Resume sets the position of the state that was passed to Restore, if any.
func (e *External) Resume(position float64) {
	e.SetClock(position, position)
	e.custody.driver().notePositionSaved()
}

func (e *External) lend() runner { return e.custody.lend() }

// The following methods may also be called while the worker runs.

// SetPosition sets the step, round and data that the trainer is given next. If data is nil, it stays unchanged.
func (e *External) SetPosition(step, round uint64, data *remote.Data) {
	e.position.next.Store(&remote.Place{Step: step, Round: round, Data: cmp.Or(data, e.position.place().Data)})
}

// SetClock sets the run's clock, and the position of the model. They may move on while a block waits for a trainer, or
// during a long step.
func (e *External) SetClock(clock, model float64) {
	e.position.clock.Store(clock)
	e.position.model.Store(model)
}

// SetCoverage sets the parts of the training set that no peer has trained.
func (e *External) SetCoverage(c protocol.Coverage) {
	if c.Samples > 0 {
		e.position.missing.Store(&remote.Parts{Key: c.Key, Bits: hex.EncodeToString([]byte(c.Missing))})
	}
}

// Reset implements Backend. The trainer is rolled back before the next job.
func (e *External) Reset() error {
	e.signals.diverged.Store(true)
	return nil
}

// CaptureFirst makes the worker answer the pending calls of State before it gives the trainer new parameters, which are
// those of another model. In place, it always does so.
func (e *External) CaptureFirst() { e.signals.captureFirst.Store(true) }

// SavedPosition returns the position of the parameters to which a trainer that trains in place is rolled back.
func (e *External) SavedPosition() float64 { return e.status.savedAt.Load() }

// FollowsScript reports whether the last step of any trainer was on the script's own batch.
func (e *External) FollowsScript() bool { return e.status.lastStep.Load() == scriptedStep }

// Total returns the steps that the trainer has declared, or 0 if it does not follow the run's clock.
func (e *External) Total() uint64 { return e.status.total.Load() }

// HasParameters reports whether the current parameters can be reached. In place, that needs an attached trainer.
func (e *External) HasParameters() bool { return !e.model.InPlace || e.HasTrainer() }

// HasTrainer reports whether one is attached.
func (e *External) HasTrainer() bool { return e.status.attached.Load() != nil }

// Identity returns the identity for a checkpoint.
func (e *External) Identity() tensor.Identity {
	id := e.model.Identity
	id.Settings, id.Samples = *e.declared.settings.Load(), e.declared.samples.Load()
	return id
}

// ResultPath names the file in which the last trainer may leave tensors that it changed after its last step.
func (e *External) ResultPath() string { return e.result }

// Completed reports whether the script is past the end of its training.
func (e *External) Completed() bool { return e.script.Completed() }

// Reserve prepares the files for the next call of State while training continues, in the sizes of the last. The channel
// is closed when it has finished. At most one call may be outstanding.
func (e *External) Reserve() <-chan struct{} { return e.reserve.prepare(e.spool) }

// State implements Backend. The worker goroutine captures the state at the next block boundary, so that the event loop
// never waits for the trainer.
func (e *External) State() func() (State, error) {
	reply := make(chan stateReply, 1)
	e.stateRequests <- reply
	e.statesAsked++
	select {
	case <-e.custody.returned:
		d := e.custody.driver()
		defer d.limitTurn()()
		d.serveStateRequests()
	default:
	}
	return func() (State, error) {
		r := <-reply
		return r.state, r.err
	}
}

// Access queues the tasks of a turn. Their result arrives at Worker.Outcomes. The model must be trained in place.
func (e *External) Access(w *Worker, a consensus.Access) {
	e.do(w, func(d *driver) Outcome { return d.inPlace.access(w, a) })
}

// Overlap runs the tasks of an Access with Overlaps while the trainer computes. It abandons those of an earlier call
// that have not begun. The model must be trained in place.
func (e *External) Overlap(w *Worker, a consensus.Access) <-chan consensus.Accessed {
	result := make(chan consensus.Accessed, 1)
	select {
	case <-w.overlaps:
	default:
	}
	if w.halted.Load() {
		result <- busy(a)
	} else {
		w.overlaps <- func() { result <- e.runOverlap(a) }
	}
	return result
}

// Dismiss saves the state of a trainer that has reported Result.Last or has finished its run, and releases it. It
// answers earlier calls of State. An Outcome follows when the script exits or another trainer attaches.
func (e *External) Dismiss(w *Worker, params []float32, finished bool) {
	why := script.ReasonDone
	if finished {
		why = reasonFinished
	}
	e.do(w, func(d *driver) Outcome { return d.dismissAndAwait(w, params, why) })
}

// do queues a task. At most one may be outstanding. After Worker.Halt, it runs the task itself.
func (e *External) do(w *Worker, t task) {
	if !w.halted.Load() {
		w.tasks <- t
		return
	}
	<-w.done
	w.outcomes <- t(e.custody.driver())
}

// Close tells the trainer that its model is final, unless why is empty. It then stops the script and closes the socket.
// The worker must not be running.
func (e *External) Close(params []float32, why string) error {
	return e.custody.driver().close(params, why, e.abort)
}
