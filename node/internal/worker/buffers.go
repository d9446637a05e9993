package worker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/node/internal/model"
	"github.com/starling-ml/starling/node/internal/script"
	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/train/tensor"
)

// Buffers are the tensors that a model needs beside its parameter vector, such as a random permutation or a pruning
// mask. A peer that takes the parameters of another also takes its buffers, as one safetensors file.

// Fetch fetches the buffers of a donor, and returns them with the donor's name.
type Fetch func(ctx context.Context) (file *checkpoint.Staged, donor string, err error)

// Download is a call of a Fetch. Its results are valid once done is closed.
type Download struct {
	cancel context.CancelFunc
	done   chan struct{}
	states int // the calls of State before TakeBuffers, which are about the model that the peer gives up
	file   *checkpoint.Staged
	donor  string
	err    error
}

// Done is closed when the download has ended. It is nil if d is.
func (d *Download) Done() <-chan struct{} {
	if d == nil {
		return nil
	}
	return d.done
}

// Discard ends a download, which may be nil.
func (d *Download) Discard() {
	if d != nil {
		d.cancel()
		<-d.done
		d.file.Release()
	}
}

// bufferRequest is a call of OfferBuffers. Nobody reads reply once ctx has ended.
type bufferRequest struct {
	reply chan offer
	ctx   context.Context
}

type offer struct {
	file *checkpoint.Staged
	err  error
}

func (o offer) sendTo(send func(*io.SectionReader) error) error {
	if o.err != nil {
		return o.err
	}
	return o.file.Read(send)
}

// maxBufferRequests bounds the queue of OfferBuffers.
const maxBufferRequests = 8

func (e *External) noteBuffers(t *remote.Trainer) {
	has := t.HasBuffers()
	e.hasBuffers.Store(&has)
}

// MayHaveBuffers reports false if a trainer has said that it needs no buffers from a donor.
func (e *External) MayHaveBuffers() bool {
	has := e.hasBuffers.Load()
	return has == nil || *has
}

func (e *External) knownToHaveBuffers() bool {
	has := e.hasBuffers.Load()
	return has != nil && *has
}

// StartDownload calls fetch in the background. If the trainer needs no buffers, it ends at once without a file.
func (e *External) StartDownload(w *Worker, fetch Fetch) *Download {
	ctx, cancel := context.WithCancel(context.Background())
	d := &Download{cancel: cancel, done: make(chan struct{})}
	go func() {
		if e.MayHaveBuffers() {
			d.file, d.donor, d.err = fetch(ctx)
		}
		close(d.done)
		w.nudge()
	}()
	return d
}

// TakeBuffers takes ownership of a download. The trainer takes no further block until it has the result. The event loop
// calls it when the peer takes the parameters of another, before their first block is submitted.
func (e *External) TakeBuffers(w *Worker, d *Download) {
	if !e.MayHaveBuffers() {
		d.Discard()
		return
	}
	d.states = e.statesAsked
	e.download.Swap(d).Discard()
	w.nudge()
}

// OfferBuffers calls send with the buffers for a peer that takes the model. Unless they are those of TakeFinalBuffers,
// it waits for the end of the trainer's step, or for the first trainer. Any goroutine may call it.
func (e *External) OfferBuffers(ctx context.Context, w *Worker, send func(*io.SectionReader) error) error {
	if file := e.final.retain(); file != nil {
		defer file.Release()
		return file.Read(send)
	}
	request := bufferRequest{make(chan offer), ctx}
	queue := e.bufferRequests
	for {
		select {
		case queue <- request:
			queue = nil
			w.nudge()
		case o := <-request.reply:
			defer o.file.Release()
			return o.sendTo(send)
		case <-e.offersEnded:
			return e.lastOffer.sendTo(send)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// EndOffers fixes the trainer's answer to further calls of OfferBuffers. With keep that is its last buffers, which
// stay in the spool until the returned function is called. The event loop calls it once, after the worker has stopped.
func (e *External) EndOffers(keep bool) (release func()) {
	e.ending.Store(true)
	e.lastOffer.err = errors.New("the run has ended")
	if keep && e.canOffer() {
		defer e.limitTurn()()
		e.lastOffer.file, e.lastOffer.err = e.stageOffer()
	}
	close(e.offersEnded)
	return func() {
		e.lastOffer.file.Release()
		e.final.set(nil)
	}
}

// canOffer reports whether this peer has its own buffers.
func (e *External) canOffer() bool {
	return e.download.Load() == nil && (e.trainer != nil || e.buffersStaged)
}

// idle receives and offers buffers outside a block.
func (e *External) idle() {
	if e.ending.Load() && len(e.bufferRequests) > 0 {
		e.pause()
		e.serveBufferRequests()
	}
	if e.overlapping || e.diverged.Load() { // the next block must see to the trainer first
		return
	}
	e.receiveBuffers()
	e.serveBufferRequests()
}

// awaitBuffers waits for a download and gives its result to the trainer, unless the block is interrupted.
func (e *External) awaitBuffers(w *Worker, block uint64) {
	if e.download.Load() == nil {
		return
	}
	defer e.noticeDownload()()
	for e.receiveBuffers(); e.download.Load() != nil && e.trainer != nil && !w.interrupted(block); e.receiveBuffers() {
		select {
		case <-w.nudged:
		case <-w.wake: // may be stale; check again
		}
	}
}

// noticeDownload says what the peer waits for, unless the returned function is called soon.
func (e *External) noticeDownload() (stop func() bool) {
	return time.AfterFunc(script.NoticeAfter, func() {
		e.say("buffers    waiting for those of the peer that sent the model")
	}).Stop
}

// receiveBuffers gives the trainer the result of a download that has ended.
func (e *External) receiveBuffers() {
	d := e.download.Load()
	if d == nil || e.trainer == nil {
		return
	}
	select {
	case <-d.done:
	default:
		if e.trainer.HasBuffers() {
			return
		}
	}
	for e.statesServed < d.states {
		e.serveStateRequest()
	}
	if e.trainer == nil || !e.download.CompareAndSwap(d, nil) {
		return
	}
	if !e.trainer.HasBuffers() {
		d.Discard()
		return
	}
	err := d.err
	if err == nil {
		err = e.applyBuffers(d.file, d.donor)
	}
	if err != nil && e.trainer.Gone() { // the next trainer needs them
		if !e.download.CompareAndSwap(nil, d) {
			d.Discard()
		}
		e.detach(err)
		return
	}
	if d.Discard(); err != nil {
		notice.Warning.Sayf(e.say, "warning",
			"the model came without its buffers (%v), so this peer keeps its own: upgrade starling and its "+
				"Python package on all peers, or set the same seed on all if the script draws buffers at random", err)
	}
}

// applyBuffers writes the declared tensors of a donor's file, and passes the others to the trainer.
func (e *External) applyBuffers(file *checkpoint.Staged, donor string) error {
	index, err := checkpoint.NewIndex(file)
	if err != nil {
		return fmt.Errorf("%s sent an invalid file: %w", donor, err)
	}
	specs := e.trainer.Model().Specs
	declared := tensor.Positions(specs)
	var undeclared []tensor.Spec
	for _, s := range index.Specs() {
		switch i, ok := declared[s.Name]; {
		case !ok || !slices.Equal(s.Shape, specs[i].Shape):
			undeclared = append(undeclared, s)
		case !specs[i].Shared() && e.trainer.Copies(s.Name):
			if err := index.Read(specs[i], func(r io.Reader) error { return e.trainer.WriteTensor(i, r) }); err != nil {
				return err
			}
		}
	}
	rest, err := e.writeFile(undeclared, index.Copy)
	if err != nil {
		return err
	}
	defer rest.Release()
	if err := rest.Read(func(r *io.SectionReader) error { return e.trainer.LoadBuffers(donor, r) }); err != nil {
		return err
	}
	if e.inPlace != nil { // after a failure it fetches the model again, and the buffers with it
		e.inPlace.stale = true
		return nil
	}
	return e.stageTensors(e.spool, notShared)
}

// serveBufferRequests answers the calls of OfferBuffers, unless this peer does not have its own buffers yet.
func (e *External) serveBufferRequests() {
	if !e.canOffer() {
		return
	}
	for range len(e.bufferRequests) {
		request := <-e.bufferRequests
		if request.ctx.Err() != nil {
			continue
		}
		var o offer
		o.file, o.err = e.stageOffer()
		select {
		case request.reply <- o:
		case <-request.ctx.Done():
			o.file.Release()
		}
	}
}

// stageOffer returns the buffers of the trainer, or of the saved state if it has gone. It leaves out frozen tensors
// that have not changed, because all peers began with equal ones.
func (e *External) stageOffer() (*checkpoint.Staged, error) {
	if e.withholdsBuffers() {
		return nil, errors.New("the trainer has failed")
	}
	saved, err := checkpoint.NewIndex(e.saved.Tensors, e.saved.Frozen)
	if err != nil {
		return nil, err
	}
	specs := e.model.Specs
	read := model.Tensors(func(i int, w io.Writer) error { return saved.Copy(specs[i], w) })
	if e.trainer != nil {
		specs, read = e.trainer.Model().Specs, e.trainer.ReadTensor
		if err := e.stageBuffers(); err != nil {
			return nil, err
		}
	}
	if len(e.offered) == 0 && e.saved.Buffers == nil {
		return nil, errors.New("the trainer names no buffers") // it is older than that of the joining peer
	}
	undeclared, err := checkpoint.NewIndex(e.saved.Buffers)
	if err != nil {
		return nil, err
	}
	offered, at := undeclared.Specs(), tensor.Positions(specs)
	for _, name := range e.offered {
		i, ok := at[name]
		if !ok || specs[i].Shared() || undeclared.Has(name) {
			continue
		}
		hashes, err := model.HashFrozen(specs[i:i+1], func(_ int, w io.Writer) error { return read(i, w) })
		if err != nil {
			return nil, err
		}
		if start := e.model.Frozen[name]; !isFrozen(specs[i]) || start != "" && hashes[name] != start {
			offered = append(offered, specs[i])
		}
	}
	return e.writeFile(offered, func(s tensor.Spec, w io.Writer) error {
		if undeclared.Has(s.Name) {
			return undeclared.Copy(s, w)
		}
		return read(at[s.Name], w)
	})
}

// stageBuffers replaces the saved undeclared buffers with the trainer's.
func (e *External) stageBuffers() error {
	var offered []string
	file, err := e.spool.Write(func(w io.Writer) (err error) {
		offered, err = e.trainer.SaveBuffers(w)
		return err
	})
	if err != nil {
		return err
	}
	e.offered, e.buffersStaged = offered, true
	if file.Size() > 0 { // else the trainer has none, or is too old to know them
		e.saved.Buffers.Release()
		e.saved.Buffers = file
	}
	return nil
}

// loadBuffers restores the saved undeclared buffers, if any.
func (e *External) loadBuffers() error {
	return e.saved.Buffers.Read(func(r *io.SectionReader) error { return e.trainer.LoadBuffers("", r) })
}

func (e *External) writeFile(specs []tensor.Spec, read func(tensor.Spec, io.Writer) error) (*checkpoint.Staged, error) {
	return e.spool.Write(func(out io.Writer) error {
		return checkpoint.StreamTensors(out, specs, nil, func(i int, w io.Writer) error { return read(specs[i], w) })
	})
}
