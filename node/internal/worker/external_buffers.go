package worker

import (
	"context"
	"fmt"
	"io"

	"github.com/starling-ml/starling/node/checkpoint"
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

// MayHaveBuffers reports false if a trainer has said that it needs no buffers from a donor.
func (e *External) MayHaveBuffers() bool { return e.declared.mayHaveBuffers() }

// StartDownload calls fetch in the background. If the trainer needs no buffers, it ends at once without a file.
func (e *External) StartDownload(w *Worker, fetch Fetch) *Download {
	ctx, cancel := context.WithCancel(context.Background())
	d := &Download{cancel: cancel, done: make(chan struct{})}
	go func() {
		if e.declared.mayHaveBuffers() {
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
	e.incoming.replace(d)
	w.nudge()
}

// OfferBuffers calls send with the buffers for a peer that takes the model. Unless they are those of TakeFinalBuffers,
// it waits for the end of the trainer's step, or for the first trainer. Any goroutine may call it.
func (e *External) OfferBuffers(ctx context.Context, w *Worker, send func(*io.SectionReader) error) error {
	return e.offers.sendTo(ctx, w.nudge, send)
}

// EndOffers fixes the trainer's answer to further calls of OfferBuffers. With keep that is its last buffers, which
// stay in the spool until the returned function is called. The event loop calls it once, after the worker has stopped.
func (e *External) EndOffers(keep bool) (release func()) {
	e.signals.ending.Store(true)
	e.custody.driver().endOffers(keep)
	return e.offers.release
}

// BeginEnding says that no block follows, so that the worker does not leave a request for buffers to the next one.
func (e *External) BeginEnding(w *Worker) {
	e.signals.ending.Store(true)
	w.nudge()
}

// Continue undoes BeginEnding and TakeFinalBuffers for a peer that trains again. It then offers its trainer's buffers.
func (e *External) Continue() {
	e.signals.ending.Store(false)
	e.offers.final.set(nil)
}

// TakeFinalBuffers is TakeBuffers for a download that has ended, and also offers the file to other peers. After an
// error the peer has the same buffers as before.
func (e *External) TakeFinalBuffers(w *Worker, d *Download) error {
	if d.err == nil && d.file != nil {
		if _, err := checkpoint.NewIndex(d.file); err != nil {
			d.err = fmt.Errorf("%s sent an invalid file: %w", d.donor, err)
		}
	}
	switch {
	case d.err == nil:
		e.offers.final.set(d.file.Retain())
	case e.declared.knownToHaveBuffers(): // or else the first trainer reports the error, if it has any
		d.Discard()
		return d.err
	}
	e.TakeBuffers(w, d)
	return nil
}

// SettleBuffers waits for a download until ctx ends, and gives the result to the trainer or warns. The event loop calls
// it after the worker has stopped, and before the mesh closes and the final checkpoint is taken.
func (e *External) SettleBuffers(ctx context.Context) { e.custody.driver().settleBuffers(ctx) }
