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
	"github.com/starling-ml/starling/train/tensor"
)

// canOffer reports whether this peer has its own buffers.
func (d *driver) canOffer() bool {
	return d.incoming.peek() == nil && (d.trainer != nil || d.buffersStaged)
}

// idle receives and offers buffers outside a block.
func (d *driver) idle() {
	if d.signals.ending.Load() && len(d.offers.requests) > 0 {
		d.pause()
		d.serveBufferRequests()
	}
	if d.overlapping || d.signals.diverged.Load() { // the next block must see to the trainer first
		return
	}
	d.receiveBuffers()
	d.serveBufferRequests()
}

// awaitBuffers waits for a download and gives its result to the trainer, unless the block is interrupted.
func (d *driver) awaitBuffers(w *Worker, block uint64) {
	if d.incoming.peek() == nil {
		return
	}
	defer d.noticeDownload()()
	for d.receiveBuffers(); d.incoming.peek() != nil && d.trainer != nil && !w.interrupted(block); d.receiveBuffers() {
		select {
		case <-w.nudged:
		case <-w.wake: // may be stale; check again
		}
	}
}

// noticeDownload says what the peer waits for, unless the returned function is called soon.
func (d *driver) noticeDownload() (stop func() bool) {
	return time.AfterFunc(script.NoticeAfter, func() {
		d.say("buffers    waiting for those of the peer that sent the model")
	}).Stop
}

// receiveBuffers gives the trainer the result of a download that has ended.
func (d *driver) receiveBuffers() {
	download := d.incoming.peek()
	if download == nil || d.trainer == nil {
		return
	}
	select {
	case <-download.done:
	default:
		if d.trainer.HasBuffers() {
			return
		}
	}
	for d.statesServed < download.states {
		d.serveStateRequest()
	}
	if d.trainer == nil || !d.incoming.take(download) {
		return
	}
	if !d.trainer.HasBuffers() {
		download.Discard()
		return
	}
	err := download.err
	if err == nil {
		err = d.applyBuffers(download.file, download.donor)
	}
	if err != nil && d.trainer.Gone() { // the next trainer needs them
		d.incoming.putBack(download)
		d.detach(err)
		return
	}
	if download.Discard(); err != nil {
		notice.Warning.Sayf(d.say, "warning",
			"the model came without its buffers (%v), so this peer keeps its own: upgrade starling and its "+
				"Python package on all peers, or set the same seed on all if the script draws buffers at random", err)
	}
}

// applyBuffers writes the declared tensors of a donor's file, and passes the others to the trainer.
func (d *driver) applyBuffers(file *checkpoint.Staged, donor string) error {
	index, err := checkpoint.NewIndex(file)
	if err != nil {
		return fmt.Errorf("%s sent an invalid file: %w", donor, err)
	}
	specs := d.trainer.Model().Specs
	declared := tensor.Positions(specs)
	var undeclared []tensor.Spec
	for _, s := range index.Specs() {
		switch i, ok := declared[s.Name]; {
		case !ok || !slices.Equal(s.Shape, specs[i].Shape):
			undeclared = append(undeclared, s)
		case !specs[i].Shared() && d.trainer.Copies(s.Name):
			if err := index.Read(specs[i], func(r io.Reader) error { return d.trainer.WriteTensor(i, r) }); err != nil {
				return err
			}
		}
	}
	rest, err := d.writeFile(undeclared, index.Copy)
	if err != nil {
		return err
	}
	defer rest.Release()
	if err := rest.Read(func(r *io.SectionReader) error { return d.trainer.LoadBuffers(donor, r) }); err != nil {
		return err
	}
	if d.inPlace != nil { // after a failure it fetches the model again, and the buffers with it
		d.inPlace.stale = true
		return nil
	}
	return d.stageTensors(d.spool, notShared)
}

// serveBufferRequests answers the calls of OfferBuffers, unless this peer does not have its own buffers yet.
func (d *driver) serveBufferRequests() {
	if !d.canOffer() {
		return
	}
	for range len(d.offers.requests) {
		request := <-d.offers.requests
		if request.ctx.Err() != nil {
			continue
		}
		var o offer
		o.file, o.err = d.stageOffer()
		select {
		case request.reply <- o:
		case <-request.ctx.Done():
			o.file.Release()
		}
	}
}

// stageOffer returns the buffers of the trainer, or of the saved state if it has gone. It leaves out frozen tensors
// that have not changed, because all peers began with equal ones.
func (d *driver) stageOffer() (*checkpoint.Staged, error) {
	if d.withholdsBuffers() {
		return nil, errors.New("the trainer has failed")
	}
	saved, err := checkpoint.NewIndex(d.saved.Tensors, d.saved.Frozen)
	if err != nil {
		return nil, err
	}
	specs := d.model.Specs
	read := model.Tensors(func(i int, w io.Writer) error { return saved.Copy(specs[i], w) })
	if d.trainer != nil {
		specs, read = d.trainer.Model().Specs, d.trainer.ReadTensor
		if err := d.stageBuffers(); err != nil {
			return nil, err
		}
	}
	if len(d.offered) == 0 && d.saved.Buffers == nil {
		return nil, errors.New("the trainer names no buffers") // it is older than that of the joining peer
	}
	undeclared, err := checkpoint.NewIndex(d.saved.Buffers)
	if err != nil {
		return nil, err
	}
	offered, at := undeclared.Specs(), tensor.Positions(specs)
	for _, name := range d.offered {
		i, ok := at[name]
		if !ok || specs[i].Shared() || undeclared.Has(name) {
			continue
		}
		hashes, err := model.HashFrozen(specs[i:i+1], func(_ int, w io.Writer) error { return read(i, w) })
		if err != nil {
			return nil, err
		}
		if start := d.model.Frozen[name]; !isFrozen(specs[i]) || start != "" && hashes[name] != start {
			offered = append(offered, specs[i])
		}
	}
	return d.writeFile(offered, func(s tensor.Spec, w io.Writer) error {
		if undeclared.Has(s.Name) {
			return undeclared.Copy(s, w)
		}
		return read(at[s.Name], w)
	})
}

// stageBuffers replaces the saved undeclared buffers with the trainer's.
func (d *driver) stageBuffers() error {
	var offered []string
	file, err := d.spool.Write(func(w io.Writer) (err error) {
		offered, err = d.trainer.SaveBuffers(w)
		return err
	})
	if err != nil {
		return err
	}
	d.offered, d.buffersStaged = offered, true
	if file.Size() > 0 { // else the trainer has none, or is too old to know them
		d.saved.Buffers.Release()
		d.saved.Buffers = file
	}
	return nil
}

// loadBuffers restores the saved undeclared buffers, if any.
func (d *driver) loadBuffers() error {
	return d.saved.Buffers.Read(func(r *io.SectionReader) error { return d.trainer.LoadBuffers("", r) })
}

func (d *driver) writeFile(specs []tensor.Spec, read func(tensor.Spec, io.Writer) error) (*checkpoint.Staged, error) {
	return d.spool.Write(func(out io.Writer) error {
		return checkpoint.StreamTensors(out, specs, nil, func(i int, w io.Writer) error { return read(specs[i], w) })
	})
}

// withholdsBuffers reports whether the peer ends after a failure of its trainer. The saved buffers may be much older
// than the model, and must not replace those of the other peers.
func (d *driver) withholdsBuffers() bool {
	return d.signals.ending.Load() && (d.signals.diverged.Load() || d.trainer == nil && d.failed)
}

func (d *driver) settleBuffers(ctx context.Context) {
	download := d.incoming.peek()
	if download == nil {
		return
	}
	if d.trainer != nil && d.trainer.HasBuffers() {
		stopNotice := d.noticeDownload()
		select {
		case <-download.done:
		case <-ctx.Done():
		}
		stopNotice()
	}
	defer d.limitTurn()()
	d.receiveBuffers()
	if d.incoming.peek() != nil && (d.declared.knownToHaveBuffers() || d.saved.Buffers != nil) {
		notice.Warning.Sayf(d.say, "warning",
			"the model came without its buffers (this peer ended before its script had them), so this "+
				"peer keeps its own: take the model from another peer")
	}
}

// endOffers fixes the answer to further requests for buffers. With keep, that is the trainer's last ones.
func (d *driver) endOffers(keep bool) {
	last := offer{err: errors.New("the run has ended")}
	if keep && d.canOffer() {
		defer d.limitTurn()()
		last.file, last.err = d.stageOffer()
	}
	d.offers.end(last)
}
