package worker

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/consensus/retention"
	"github.com/starling-ml/starling/internal/cores"
	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/node/internal/script"
	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/train/tensor"
	"github.com/starling-ml/starling/vec"
)

// inPlace is the mode in which the trainer's parameters are the only copy in memory. Blocks carry no vectors, and the
// saved state includes the model.
type inPlace struct {
	*driver
	store *fragment.Store
	stale bool // the peer's parameters have changed since they were saved
	lost  bool // the trainer has received stale parameters, and the event loop does not know yet

	unsaved   error // why the last parameters of a trainer that has gone were not saved
	retention *retention.InPlace
	device    device
	swaps     swapWatch
	overhead  overhead
	large     bool          // only then do tasks run during blocks
	accessed  bool          // a turn has had tasks since the last block
	coding    time.Duration // of the tasks during the current block
}

// Errors of State for a model that is trained in place.
var (
	// ErrLost means that the trainer has gone with the only copy of the current parameters.
	ErrLost = errors.New("the trainer left without its parameters")
	// ErrUnusable means that training has diverged.
	ErrUnusable = errors.New(fragment.OutOfBounds)
)

// Outcome is the result of Access or Dismiss.
type Outcome struct {
	consensus.Accessed
	Tasks    []protocol.Task // of the Access; nothing uses their data any more
	Took     time.Duration
	Lost     bool         // the tasks did not run, because the parameters are gone
	Attached bool         // a trainer has attached after Dismiss
	Exit     *script.Exit // set if the training script has exited for good
}

func newInPlace(d *driver) *inPlace {
	m := d.model
	return &inPlace{
		driver: d, store: d.newStore(), swaps: newSwapWatch(m.Params), large: isLarge(m.Params),
		retention: retention.NewInPlace(m.Params, m.Averaged(), &anchorFile{spool: d.spool}),
	}
}

func isLarge(params int) bool { return fragment.NewLayout(params).Large() }

// newStore returns a store that uses all cores, which are free because the trainer waits for the end of a turn.
func (d *driver) newStore() *fragment.Store {
	store := fragment.NewStore(d.model.Params)
	store.Split, store.Each, store.Alloc = cores.Split, cores.Each, d.alloc
	return store
}

func (p *inPlace) begin() ([]float32, error) {
	p.store, p.stale = p.newStore(), true
	name, err := p.unusable()
	if name != "" {
		err = p.trainer.Refuse(remote.CodeValues, "tensor %q holds a value that is not finite: a run cannot begin with it",
			name)
	}
	return nil, err
}

// unusable returns the name of a tensor that has diverged, or "".
func (p *inPlace) unusable() (string, error) {
	tasks := make([]protocol.Task, fragment.NewLayout(p.model.Params).Count)
	for i := range tasks {
		tasks[i] = protocol.Task{Op: protocol.OpCheck, Index: i}
	}
	var done consensus.Accessed
	err := p.trainer.Batch(p.rangesOf(tasks), func() (err error) {
		done, err = p.store.Run(p.trainer, consensus.Access{Tasks: tasks})
		return err
	})
	for _, out := range done.Outcomes {
		if out.Fault != 0 {
			return p.model.Name(out.At), err
		}
	}
	return "", err
}

// check keeps diverged parameters out of the saved state.
func (p *inPlace) check() error {
	if p.signals.diverged.Load() {
		return ErrUnusable
	}
	name, err := p.unusable()
	if name != "" {
		return fmt.Errorf("%w, in tensor %q", ErrUnusable, name)
	}
	return err
}

func (p *inPlace) resume() error {
	p.unsaved, p.device = nil, device{}
	if step, ok := p.trainer.Resumed(); ok && step >= p.saved.Step && p.check() == nil {
		p.say("trainer    keeps its own parameters and optimizer state, which are newer than the saved ones")
		p.stale = true
		return nil
	}
	p.lost = p.lost || p.stale
	return p.load()
}

// load gives the trainer the saved parameters and optimizer state.
func (p *inPlace) load() error {
	if p.stale && p.saved.Tensors != nil {
		p.say("trainer    restored to step %d; neighbours, if any, supply newer parameters", p.saved.Step)
	}
	if err := p.loadTensors(anyTensor); err != nil {
		return err
	}
	if err := p.loadState(); err != nil {
		return err
	}
	p.signals.diverged.Store(false)
	p.retention.Reset()
	p.device.sampled = nil
	p.store, p.stale = p.newStore(), p.saved.Tensors == nil
	return nil
}

func (p *inPlace) capture() error {
	if p.stale && p.trainer != nil {
		err := p.check()
		if err == nil {
			err = p.stage(anyTensor)
		}
		if p.stale = err != nil; err == nil || !p.trainer.Gone() {
			return err
		}
		p.detach(err)
	}
	if p.stale || p.lost {
		return cmp.Or(p.unsaved, ErrLost)
	}
	return nil
}

// leave saves parameters that outlast their trainer. It only reads them, because the script may still use them.
func (p *inPlace) leave(cause error) {
	if !p.stale || !p.trainer.Retained() {
		return
	}
	// Without its optimizer's state the script would leave the path of one machine. The saved state leads here again.
	if p.status.lastStep.Load() == scriptedStep && !p.trainer.Left() && byeWithState(cause) == nil {
		return
	}
	err := p.check()
	if err == nil {
		err = p.stageTensors(p.spool, anyTensor)
	}
	if p.unsaved = err; err != nil {
		p.say("trainer    its last parameters are not kept: %v", err)
		return
	}
	p.stale = false
	if p.saveByeState(cause); p.saved.Step < p.position.place().Step && p.saved.Data.Size() > 0 {
		p.say("trainer    its last parameters are kept, with the optimizer state of step %d", p.saved.Step)
	}
}

// prepare waits until a trainer holds usable parameters. It reports false if the job cannot run.
func (p *inPlace) prepare(w *Worker, block uint64) (o Outcome, ok bool) {
	for {
		switch {
		case p.trainer == nil:
			if o.Exit = p.awaitTrainer(w, block); o.Exit != nil || p.trainer == nil && w.interrupted(block) {
				return o, false
			}
		case p.signals.diverged.Load():
			if err := p.load(); err != nil {
				p.detach(err)
			}
		case p.lost:
			p.serveStateRequests()
			p.lost = false
			return Outcome{Lost: true}, false
		default:
			return o, true
		}
	}
}

func (p *inPlace) runBlock(w *Worker, job consensus.Train) Result {
	r, place := Result{Trained: consensus.Trained{Block: job.Block}}, p.placeOf(job)
	var before []float32 // job.Sample
	began := time.Now()
	for w.continues(job, r.Steps) && !r.isOver() {
		if o, ok := p.prepare(w, job.Block); !ok {
			return Result{Trained: consensus.Trained{Block: job.Block}, Lost: o.Lost, Exit: o.Exit}
		}
		if r.Steps == 0 && !p.beforeSteps(w, job.Block) || w.interrupted(job.Block) {
			continue
		}
		if r.Steps == 0 {
			before = p.gather(job.Sample)
			if p.large && (p.accessed || !p.trainer.Asynchronous()) { // only an exchange justifies waiting for a device
				p.swaps.beginBlock(p.trainer)
			}
			p.accessed = false
		}
		p.device.beforeStep(p.trainer, &r)
		untouched := !p.stale && !p.warmedUp && r.Steps == 0
		p.stale = true
		if err := p.step(w, place, &r); err != nil {
			if r.Last = p.trainer.Left(); untouched && (r.Last || errors.Is(err, errAborted)) {
				p.stale = false // a trainer that ends before its first step must not replace the saved model
			}
			if errors.Is(err, errAborted) {
				p.dismiss(err.Error())
			} else {
				p.detach(err)
			}
			if p.stale {
				r.Steps, r.Busy = 0, 0
			} else if r.Steps > 0 {
				break
			}
		}
	}
	r.Saved = p.status.savedAt.Load()
	r.Untimed = p.overhead.rises(time.Since(began), r.Busy) || !p.warmedUp
	p.warmedUp = p.warmedUp || r.Steps > 0
	if p.trainer != nil && r.Steps > 0 && !r.Last {
		if after := p.gather(job.Sample); len(after) > 0 && len(after) == len(before) {
			r.Start = before
			r.Change = vec.Difference(1, before, after)
		}
		if p.trainer.Asynchronous() {
			p.device.endBlock(&r, job.Sample)
		}
		r.Device.Readable = p.staysReadable()
		r.Device.Slowed = p.takeSlowdown()
		var err error
		r.Survival, err = p.retention.Trained(p.device.watch(p.trainer), r.Steps, job.Anchoring)
		if err != nil && !p.trainer.Gone() {
			notice.Storage.Sayf(p.say, "warning",
				"cannot keep training close to the common model: %v; check the space in checkpoint.dir", err)
		}
	}
	return r
}

// gather returns the parameters of a sample, or nil; see device for an asynchronous trainer. The trainer's next step
// reports an error.
func (p *inPlace) gather(sample []vec.Range) []float32 {
	if len(sample) == 0 || p.trainer.Asynchronous() {
		return nil
	}
	values, _ := p.trainer.Gather(nil, sample)
	return values
}

func (p *inPlace) access(w *Worker, a consensus.Access) Outcome {
	o, ok := p.prepare(w, noBlock)
	if !ok {
		o.Lost = true
		return o
	}
	overwrites := slices.ContainsFunc(a.Tasks, func(t protocol.Task) bool { return t.Op == protocol.OpWrite })
	if overwrites { // a checkpoint that is due is of the model before
		if p.serveStateRequests(); p.trainer == nil {
			return Outcome{Lost: true}
		}
	}
	began := time.Now()
	_, before := p.trainer.Waits()
	p.stale = true
	p.accessed = true
	done, err := p.run(a)
	if overwrites {
		p.retention.Reset()
	}
	_, after := p.trainer.Waits()
	if err != nil {
		p.detach(err)
	}
	return Outcome{Accessed: done, Tasks: a.Tasks, Took: max(time.Since(began)-(after-before), 0), Lost: err != nil}
}

// run carries out the tasks of a turn, with as few requests to the trainer as possible.
func (p *inPlace) run(a consensus.Access) (done consensus.Accessed, err error) {
	ranges := p.rangesOf(a.Tasks)
	readSample := func() error { return p.device.readSample(p.trainer) }
	runTasks := func() (err error) {
		done, err = p.store.Run(p.retention.Watch(p.device.watch(p.trainer), a.Anchoring), a)
		return err
	}
	if len(a.Tasks) > 0 && a.Tasks[0].Op == protocol.OpMove { // the trainer may add these without a read
		if err = p.trainer.Batch(p.device.sample, readSample); err == nil {
			err = p.trainer.Batch(ranges, runTasks)
		}
		return done, err
	}
	err = p.trainer.Batch(slices.Concat(p.device.sample, ranges), func() error {
		if err := readSample(); err != nil {
			return err
		}
		return runTasks()
	})
	return done, err
}

// rangesOf returns the parameters that each task opens.
func (p *inPlace) rangesOf(tasks []protocol.Task) []vec.Range {
	ranges, layout := make([]vec.Range, len(tasks)), fragment.NewLayout(p.model.Params)
	for i, task := range tasks {
		ranges[i].Lo, ranges[i].Hi = layout.Range(task.Index)
	}
	return ranges
}

// dismiss saves the state of a trainer in its last turn, and releases it.
func (p *inPlace) dismiss(why string) {
	hasVariances := slices.ContainsFunc(p.model.Specs, func(s tensor.Spec) bool { return s.Policy == tensor.Variance })
	if why == reasonFinished && hasVariances && p.warmedUp && p.trainer != nil { // the peers have agreed on one model
		p.stale = true
		_ = p.trainer.SettleVariances() // capture reports a trainer that has gone
	}
	if p.unsaved = p.capture(); p.unsaved != nil {
		notice.Warning.Sayf(p.say, "trainer", "its last state is not kept: %v", p.unsaved)
	}
	if p.trainer != nil {
		p.stop(nil, why)
		p.release()
	}
}
