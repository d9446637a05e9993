package worker

import (
	"slices"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/vec"
)

// device measures an asynchronous trainer that trains in place. Reading its parameters leaves its accelerator idle, so
// everything is measured in the turns that read them anyway, and is reported with the next block.
type device struct {
	reads  int           // as remote.Trainer.Waits last returned them
	waited time.Duration // likewise
	steps  int           // since the last read
	queued time.Duration // per step: the wait of that read

	sample  []vec.Range // of the last block
	sampled []float32   // its values after the last turn; nil if unknown
	change  []float32   // of the sample by the steps that no block has reported yet
}

// beforeStep divides the wait of the last turn among the steps that it was for.
func (d *device) beforeStep(t *remote.Trainer, r *Result) {
	reads, waited := t.Waits()
	if reads > d.reads && d.steps > 0 {
		d.queued, d.steps = (waited-d.waited)/time.Duration(d.steps), 0
	}
	r.Device.Waited += consensus.Duration(waited - d.waited)
	d.reads, d.waited = reads, waited
}

// endBlock completes the result of a block with the given sample.
func (d *device) endBlock(r *Result, sample []vec.Range) {
	queued := d.queued * time.Duration(r.Steps)
	d.steps, r.Busy = d.steps+r.Steps, r.Busy+queued
	r.Device = protocol.Device{Asynchronous: true, Queued: consensus.Duration(queued), Waited: r.Device.Waited}
	if d.sample = sample; len(sample) == 0 {
		d.sampled, d.change = nil, nil
	}
	r.Change, d.change = d.change, make([]float32, len(d.change))
}

// readSample adds what the steps since the last turn have changed in the sample.
func (d *device) readSample(p fragment.Parameters) error {
	var now []float32
	for _, r := range d.sample {
		x, err := p.Open(r.Lo, r.Hi)
		if err != nil {
			return err
		}
		now = append(now, x...)
	}
	if len(d.change) != len(now) {
		d.change = make([]float32, len(now))
	}
	if len(d.sampled) == len(now) {
		vec.Axpy(d.change, 1, vec.Difference(1, d.sampled, now))
	}
	d.sampled = now
	return nil
}

// watch returns the parameters of t. What is committed to them does not count as a change by steps.
func (d *device) watch(t *remote.Trainer) fragment.Parameters { return watched{t, d} }

type watched struct {
	*remote.Trainer
	device *device
}

func (w watched) Commit(lo int, x []float32) error {
	hi, rest := lo+len(x), w.device.sampled
	overlaps := func(r vec.Range) bool { return r.Lo < hi && lo < r.Hi }
	if err := w.Trainer.Commit(lo, x); err != nil || rest == nil || !slices.ContainsFunc(w.device.sample, overlaps) {
		return err
	}
	stored, err := w.Open(lo, hi) // a 16-bit type has rounded x
	if err != nil {
		return err
	}
	for _, r := range w.device.sample {
		if from := max(r.Lo, lo); overlaps(r) {
			copy(rest[from-r.Lo:r.Hi-r.Lo], stored[from-lo:])
		}
		rest = rest[r.Hi-r.Lo:]
	}
	return nil
}

func (w watched) Add(lo, hi int, m vec.LatticeMove) (bool, error) {
	added, err := w.Trainer.Add(lo, hi, m)
	rest := w.device.sampled
	if !added || rest == nil {
		return added, err
	}
	for _, r := range w.device.sample {
		for i := max(r.Lo, lo); i < min(r.Hi, hi); i++ {
			rest[i-r.Lo] += m.At(i - lo)
		}
		rest = rest[r.Hi-r.Lo:]
	}
	return true, nil
}
