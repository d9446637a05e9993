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

// serveStateRequests answers the pending calls of State. It may detach the trainer. An idle worker must not call it:
// the next block may first have to roll the trainer back, or to count the steps that it has run ahead.
func (d *driver) serveStateRequests() {
	for len(d.stateRequests) > 0 {
		d.serveStateRequest()
	}
}

func (d *driver) serveStateRequest() {
	reply := <-d.stateRequests
	d.statesServed++
	reply <- d.captureState()
}

func (d *driver) captureState() (r stateReply) {
	began := time.Now()
	if r.err = d.mode.capture(); r.err == nil {
		s := d.saved
		r.state = State{Step: s.Step, Data: s.Data.Retain(), Tensors: s.Tensors.Retain(), Frozen: s.Frozen.Retain()}
		r.state.Export, r.state.Buffers = s.Export.Retain(), s.Buffers.Retain()
	}
	r.state.Pause = time.Since(began)
	return r
}

// beforeSteps awaits a donor's buffers, takes the rollback point that serves until the first checkpoint, and answers a
// pending call of State. It reports whether the trainer is still attached.
func (d *driver) beforeSteps(w *Worker, block uint64) bool {
	d.awaitBuffers(w, block)
	if d.saved.Tensors == nil && !d.warmedUp {
		if err := d.mode.capture(); err != nil && d.trainer != nil {
			d.say("trainer    nothing to roll back to before the first checkpoint: %v", err)
		}
	}
	d.serveStateRequests()
	return d.trainer != nil
}

// stage replaces the saved state with the trainer's, including the tensors that match. After an error it is unchanged.
func (d *driver) stage(match func(tensor.Spec) bool) error {
	forState, forTensors := d.reserve.swap(nil, nil)
	data, err := d.stageState(forState)
	oldData, oldTensors := d.saved.Data, d.saved.Tensors.Retain()
	if err == nil {
		err = d.stageTensors(d.spool.Into(forTensors), match)
	}
	if err == nil {
		d.saved.Step, d.saved.Data = d.position.place().Step, data
		d.reserve.expect(d.saved)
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
		d.reserve.work.Go(clean)
	} else {
		clean()
	}
	return err
}

func (d *driver) stageState(reserved *checkpoint.Reserved) (*checkpoint.Staged, error) {
	var inFile int64
	data, err := d.spool.Into(reserved).Write(func(w io.Writer) (err error) {
		if d.position.place().Step == 0 {
			return d.trainer.SaveFirstState(w)
		}
		path, room := reserved.Room()
		inFile, err = d.trainer.SaveStateAt(w, path, room)
		return err
	})
	if path, _ := reserved.Room(); err == nil && inFile > 0 && path != "" {
		data.Release()
		return reserved.Stage(inFile), nil
	}
	return data, err
}

// stageTensors replaces the saved tensors.
func (d *driver) stageTensors(spool checkpoint.Spool, match func(tensor.Spec) bool) error {
	if err := d.stageExport(); err != nil {
		return err
	}
	if !d.trainer.Gone() {
		if err := d.stageBuffers(); err != nil {
			return err
		}
	}
	frozen, sum, err := d.stageFrozen()
	if err != nil {
		return err
	}
	tensors, err := d.writeTensors(spool, func(s tensor.Spec) bool {
		return match(s) && (frozen == nil || !isFrozen(s))
	})
	if err != nil {
		frozen.Release()
		return err
	}
	d.saved.Tensors.Release()
	d.saved.Frozen.Release()
	d.saved.Tensors, d.saved.Frozen, d.saved.FrozenSum = tensors, frozen, sum
	d.notePositionSaved()
	return nil
}

// notePositionSaved records that the saved tensors are at the model's current position.
func (d *driver) notePositionSaved() { d.status.savedAt.Store(d.position.model.Load()) }

// stageExport saves the trainer's export message, once.
func (d *driver) stageExport() error {
	return d.trainer.TakeExport(func(blob []byte) error {
		staged, err := d.spool.Write(checkpoint.Bytes("", blob).Write)
		if err == nil {
			d.saved.Export.Release()
			d.saved.Export = staged
		}
		return err
	})
}

func isFrozen(s tensor.Spec) bool  { return s.Policy == tensor.Frozen }
func notShared(s tensor.Spec) bool { return !s.Shared() }
func anyTensor(tensor.Spec) bool   { return true }

// writeTensors stages a safetensors file with the model's tensors that match. It copies a frozen tensor that the
// trainer does not declare from the saved state.
func (d *driver) writeTensors(spool checkpoint.Spool, match func(tensor.Spec) bool) (*checkpoint.Staged, error) {
	saved, err := checkpoint.NewIndex(d.saved.Tensors, d.saved.Frozen)
	if err != nil {
		return nil, err
	}
	declared := tensor.Positions(d.trainer.Model().Specs)
	var specs []tensor.Spec
	for _, s := range d.model.Specs {
		if i, ok := declared[s.Name]; ok {
			s = d.trainer.Model().Specs[i]
		}
		if match(s) {
			specs = append(specs, s)
		}
	}
	return spool.Write(func(out io.Writer) error {
		return checkpoint.StreamTensors(out, specs, model.Metadata(d.run), func(i int, w io.Writer) error {
			if at, ok := declared[specs[i].Name]; ok {
				return d.trainer.ReadTensor(at, w)
			}
			return saved.Copy(specs[i], w)
		})
	})
}

// loadTensors overwrites the trainer's tensors that match with the saved ones, or else with those of train.initial.
func (d *driver) loadTensors(match func(tensor.Spec) bool) (err error) {
	index := d.initial
	if d.saved.Tensors != nil {
		index, err = checkpoint.NewIndex(d.saved.Tensors, d.saved.Frozen)
	}
	if index == nil {
		return err
	}
	held := tensor.Positions(d.model.Specs)
	for i, s := range d.trainer.Model().Specs {
		if _, ok := held[s.Name]; !ok || !match(s) {
			continue
		}
		if err := index.Read(s, func(r io.Reader) error { return d.trainer.WriteTensor(i, r) }); err != nil {
			return fmt.Errorf("restore tensor %q: %w", s.Name, err)
		}
	}
	return nil
}

// loadState restores the saved undeclared buffers and optimizer state, if any.
func (d *driver) loadState() error {
	if err := d.loadBuffers(); err != nil || d.saved.Data.Size() == 0 {
		return err
	}
	return d.saved.Data.Read(func(r *io.SectionReader) error { return d.trainer.RestoreState(d.saved.Step, r, r.Size()) })
}

// byeWithState returns the goodbye of a trainer if that has a state, or nil.
func byeWithState(cause error) *remote.Bye {
	if bye, ok := errors.AsType[*remote.Bye](cause); ok && (bye.State != nil || bye.Spooled) {
		return bye
	}
	return nil
}

// saveByeState keeps the state that a trainer sent when it disconnected.
func (d *driver) saveByeState(cause error) {
	step := d.position.place().Step
	bye := byeWithState(cause)
	if bye == nil || step < d.saved.Step {
		return
	}
	write := checkpoint.Bytes("", bye.State).Write
	if bye.Spooled {
		write = d.trainer.SaveState
	}
	data, err := d.spool.Write(write)
	if err != nil {
		d.say("trainer    keeping the optimizer state of step %d: %v", d.saved.Step, err)
		return
	}
	d.saved.Data.Release()
	d.saved.Step, d.saved.Data = step, data
}

func (d *driver) setInitial(tensors *checkpoint.Index) error {
	d.initial = tensors
	if err := d.loadTensors(anyTensor); err != nil {
		return err
	}
	return d.describe()
}

func (d *driver) writeModel(out io.Writer) error {
	if d.trainer == nil {
		return errors.New("the run resumes from a checkpoint, so it has no initial model")
	}
	return checkpoint.StreamTensors(out, d.trainer.Model().Specs, model.Metadata(d.run), d.trainer.ReadTensor)
}

func (d *driver) restore(s State) {
	d.saved.Release()
	d.saved = s
	d.reserve.expect(s)
}
