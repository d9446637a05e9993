package worker

import (
	"context"
	"fmt"
	"sync"

	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/node/checkpoint"
)

// finalBuffers holds the buffers of a final model that came from another peer. The peer passes this file on, so that
// its neighbours do not wait for its trainer.
type finalBuffers struct {
	mu   sync.Mutex
	file *checkpoint.Staged // nil: the peer offers its trainer's
}

// set takes ownership of a file, which may be nil.
func (f *finalBuffers) set(file *checkpoint.Staged) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.file.Release()
	f.file = file
}

// retain returns the file, or nil. The caller must release it.
func (f *finalBuffers) retain() *checkpoint.Staged {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.file.Retain()
}

// BeginEnding says that no block follows, so that the worker does not leave a request for buffers to the next one.
func (e *External) BeginEnding(w *Worker) {
	e.ending.Store(true)
	w.nudge()
}

// Continue undoes BeginEnding and TakeFinalBuffers for a peer that trains again. It then offers its trainer's buffers.
func (e *External) Continue() {
	e.ending.Store(false)
	e.final.set(nil)
}

// withholdsBuffers reports whether the peer ends after a failure of its trainer. The saved buffers may be much older
// than the model, and must not replace those of the other peers.
func (e *External) withholdsBuffers() bool {
	return e.ending.Load() && (e.diverged.Load() || e.trainer == nil && e.failed)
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
		e.final.set(d.file.Retain())
	case e.knownToHaveBuffers(): // or else the first trainer reports the error, if it has any
		d.Discard()
		return d.err
	}
	e.TakeBuffers(w, d)
	return nil
}

// SettleBuffers waits for a download until ctx ends, and gives the result to the trainer or warns. The event loop calls
// it after the worker has stopped, and before the mesh closes and the final checkpoint is taken.
func (e *External) SettleBuffers(ctx context.Context) {
	d := e.download.Load()
	if d == nil {
		return
	}
	if e.trainer != nil && e.trainer.HasBuffers() {
		stopNotice := e.noticeDownload()
		select {
		case <-d.done:
		case <-ctx.Done():
		}
		stopNotice()
	}
	defer e.limitTurn()()
	e.receiveBuffers()
	if e.download.Load() != nil && (e.knownToHaveBuffers() || e.saved.Buffers != nil) {
		notice.Warning.Sayf(e.say, "warning",
			"the model came without its buffers (this peer ended before its script had them), so this "+
				"peer keeps its own: take the model from another peer")
	}
}
