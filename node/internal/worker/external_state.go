package worker

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/node/internal/model"
	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/train/tensor"
)

// stateReply answers a call of State.
type stateReply struct {
	state State
	err   error
}

// State implements Backend. The worker goroutine captures the state at the next block boundary, so that the event loop
// never waits for the trainer.
func (e *External) State() func() (State, error) {
	reply := make(chan stateReply, 1)
	e.stateRequests <- reply
	e.statesAsked++
	select {
	case <-e.done: // the worker goroutine has exited
		defer e.limitTurn()()
		e.serveStateRequests()
	default:
	}
	return func() (State, error) {
		r := <-reply
		return r.state, r.err
	}
}

// maxStateRequests allows for a periodic checkpoint whose block never began, and the final one.
const maxStateRequests = 2

// serveStateRequests answers the pending calls of State. It may detach the trainer. An idle worker must not call it:
// the next block may first have to roll the trainer back, or to count the steps that it has run ahead.
func (e *External) serveStateRequests() {
	for len(e.stateRequests) > 0 {
		e.serveStateRequest()
	}
}

func (e *External) serveStateRequest() {
	reply := <-e.stateRequests
	e.statesServed++
	reply <- e.captureState()
}

func (e *External) captureState() (r stateReply) {
	began := time.Now()
	if r.err = e.mode.capture(); r.err == nil {
		s := e.saved
		r.state = State{Step: s.Step, Data: s.Data.Retain(), Tensors: s.Tensors.Retain(), Frozen: s.Frozen.Retain()}
		r.state.Export, r.state.Buffers = s.Export.Retain(), s.Buffers.Retain()
	}
	r.state.Pause = time.Since(began)
	return r
}

// beforeSteps awaits a donor's buffers, takes the rollback point that serves until the first checkpoint, and answers a
// pending call of State. It reports whether the trainer is still attached.
func (e *External) beforeSteps(w *Worker, block uint64) bool {
	e.awaitBuffers(w, block)
	if e.saved.Tensors == nil && !e.warmedUp {
		if err := e.mode.capture(); err != nil && e.trainer != nil {
			e.say("trainer    nothing to roll back to before the first checkpoint: %v", err)
		}
	}
	e.serveStateRequests()
	return e.trainer != nil
}

// stage replaces the saved state with the trainer's, including the tensors that match. After an error it is unchanged.
func (e *External) stage(match func(tensor.Spec) bool) error {
	forState, forTensors := e.reserve.swap(nil, nil)
	data, err := e.stageState(forState)
	oldData, oldTensors := e.saved.Data, e.saved.Tensors.Retain()
	if err == nil {
		err = e.stageTensors(e.spool.Into(forTensors), match)
	}
	if err == nil {
		e.saved.Step, e.saved.Data = e.place.Load().Step, data
		e.reserve.expect(e.saved)
	} else {
		oldData = data
	}
	clean := func() {
		oldData.Release()
		oldTensors.Release()
		forState.Discard()
		forTensors.Discard()
	}
	if forTensors != nil && err == nil { // there is space, and deleting large files takes time
		e.reserve.work.Go(clean)
	} else {
		clean()
	}
	return err
}

func (e *External) stageState(reserved *checkpoint.Reserved) (*checkpoint.Staged, error) {
	var inFile int64
	data, err := e.spool.Into(reserved).Write(func(w io.Writer) (err error) {
		path, room := reserved.Room()
		inFile, err = e.trainer.SaveStateAt(w, path, room)
		return err
	})
	if path, _ := reserved.Room(); err == nil && inFile > 0 && path != "" {
		data.Release()
		return reserved.Stage(inFile), nil
	}
	return data, err
}

// stageTensors replaces the saved tensors.
func (e *External) stageTensors(spool checkpoint.Spool, match func(tensor.Spec) bool) error {
	if err := e.stageExport(); err != nil {
		return err
	}
	if !e.trainer.Gone() {
		if err := e.stageBuffers(); err != nil {
			return err
		}
	}
	frozen, sum, err := e.stageFrozen()
	if err != nil {
		return err
	}
	tensors, err := e.writeTensors(spool, func(s tensor.Spec) bool {
		return match(s) && (frozen == nil || !isFrozen(s))
	})
	if err != nil {
		frozen.Release()
		return err
	}
	e.saved.Tensors.Release()
	e.saved.Frozen.Release()
	e.saved.Tensors, e.saved.Frozen, e.saved.FrozenSum = tensors, frozen, sum
	e.savedAt.Store(e.modelAt.Load())
	return nil
}

// stageExport saves the trainer's export message, once.
func (e *External) stageExport() error {
	return e.trainer.TakeExport(func(blob []byte) error {
		staged, err := e.spool.Write(checkpoint.Bytes("", blob).Write)
		if err == nil {
			e.saved.Export.Release()
			e.saved.Export = staged
		}
		return err
	})
}

func isFrozen(s tensor.Spec) bool  { return s.Policy == tensor.Frozen }
func notShared(s tensor.Spec) bool { return !s.Shared() }
func anyTensor(tensor.Spec) bool   { return true }

// writeTensors stages a safetensors file with the model's tensors that match. It copies a frozen tensor that the
// trainer does not declare from the saved state.
func (e *External) writeTensors(spool checkpoint.Spool, match func(tensor.Spec) bool) (*checkpoint.Staged, error) {
	saved, err := checkpoint.NewIndex(e.saved.Tensors, e.saved.Frozen)
	if err != nil {
		return nil, err
	}
	declared := tensor.Positions(e.trainer.Model().Specs)
	var specs []tensor.Spec
	for _, s := range e.model.Specs {
		if i, ok := declared[s.Name]; ok {
			s = e.trainer.Model().Specs[i]
		}
		if match(s) {
			specs = append(specs, s)
		}
	}
	return spool.Write(func(out io.Writer) error {
		return checkpoint.StreamTensors(out, specs, model.Metadata(e.run), func(i int, w io.Writer) error {
			if at, ok := declared[specs[i].Name]; ok {
				return e.trainer.ReadTensor(at, w)
			}
			return saved.Copy(specs[i], w)
		})
	})
}

// loadTensors overwrites the trainer's tensors that match with the saved ones, or else with those of train.initial.
func (e *External) loadTensors(match func(tensor.Spec) bool) (err error) {
	index := e.initial
	if e.saved.Tensors != nil {
		index, err = checkpoint.NewIndex(e.saved.Tensors, e.saved.Frozen)
	}
	if index == nil {
		return err
	}
	held := tensor.Positions(e.model.Specs)
	for i, s := range e.trainer.Model().Specs {
		if _, ok := held[s.Name]; !ok || !match(s) {
			continue
		}
		if err := index.Read(s, func(r io.Reader) error { return e.trainer.WriteTensor(i, r) }); err != nil {
			return fmt.Errorf("restore tensor %q: %w", s.Name, err)
		}
	}
	return nil
}

// loadState restores the saved undeclared buffers and optimizer state, if any.
func (e *External) loadState() error {
	if err := e.loadBuffers(); err != nil || e.saved.Data.Size() == 0 {
		return err
	}
	return e.saved.Data.Read(func(r *io.SectionReader) error { return e.trainer.RestoreState(e.saved.Step, r, r.Size()) })
}

// saveByeState keeps the state that a trainer sent when it disconnected.
func (e *External) saveByeState(cause error) {
	step := e.place.Load().Step
	var bye *remote.Bye
	if !errors.As(cause, &bye) || bye.State == nil && !bye.Spooled || step < e.saved.Step {
		return
	}
	write := checkpoint.Bytes("", bye.State).Write
	if bye.Spooled {
		write = e.trainer.SaveState
	}
	data, err := e.spool.Write(write)
	if err != nil {
		e.say("trainer    keeping the optimizer state of step %d: %v", e.saved.Step, err)
		return
	}
	e.saved.Data.Release()
	e.saved.Step, e.saved.Data = step, data
}

// SetInitial gives the tensors of train.initial to the current trainer, and to later ones until a state is saved.
func (e *External) SetInitial(tensors *checkpoint.Index) error {
	e.initial = tensors
	if err := e.loadTensors(anyTensor); err != nil {
		return err
	}
	return e.describe()
}

// WriteModel writes the tensors of the first trainer as a safetensors file that SetInitial accepts.
func (e *External) WriteModel(out io.Writer) error {
	if e.trainer == nil {
		return errors.New("the run resumes from a checkpoint, so it has no initial model")
	}
	return checkpoint.StreamTensors(out, e.trainer.Model().Specs, model.Metadata(e.run), e.trainer.ReadTensor)
}

// Restore implements Backend. The next trainer to attach receives the state.
func (e *External) Restore(s State) error {
	e.saved.Release()
	e.saved = s
	e.reserve.expect(s)
	return nil
}

// Reset implements Backend. The trainer is rolled back before the next job.
func (e *External) Reset() error {
	e.diverged.Store(true)
	return nil
}
