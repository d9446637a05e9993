package worker

import (
	"cmp"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/train/remote"
)

// reasonFinished tells a script that the run's clock has reached its total.
const reasonFinished = "finished"

// The kinds of steps in a run with a clock. They are 0 before the first.
const (
	scriptedStep = iota + 1 // it was on the script's own batch
	divertedStep            // it was on a batch of this peer, whose result the peers average
)

func kindOf(done remote.Step) int32 {
	if done.Batch.Position > 0 {
		return scriptedStep
	}
	return divertedStep
}

// placeOf returns the place at which a block begins.
func (d *driver) placeOf(job consensus.Train) remote.Place {
	place := d.position.place()
	if d.clocked {
		place.Clock, place.Advance, place.Gain = &job.Clock.Position, job.Clock.Advance, job.Clock.Gain
	}
	place.Missing = d.position.missing.Load()
	return place
}

// current moves a place on to the run's current position. The clock that a trainer sees never decreases.
func (d *driver) current(place remote.Place) remote.Place {
	if !d.clocked {
		return place
	}
	d.told = max(d.told, d.position.clock.Load())
	if place.Clock != nil {
		d.told = max(d.told, *place.Clock)
	}
	place.Clock, place.Advance, place.Gain = new(d.told), max(place.Advance, 1), max(place.Gain, 1)
	place.Diverted = d.status.lastStep.Load() == divertedStep
	if total := d.status.total.Load(); total == 0 { // the block may have been planned for an earlier trainer
		place.Gain = 1
	} else {
		*place.Clock = min(d.told, float64(total))
	}
	return place
}

// reached returns the position in the run to which the steps of a result have taken the trainer.
func (d *driver) reached(r *Result, done remote.Step) float64 {
	switch {
	case done.Batch.Position > 0:
		return float64(done.Batch.Position)
	case d.clocked && done.Total > 0:
		return d.told + float64(done.Steps)
	}
	return float64(d.position.place().After(r.Steps).Step)
}

// recordCourse adds to a result what the trainer reports about its schedule.
func (d *driver) recordCourse(r *Result, done remote.Step) {
	if done.Steps > 0 && d.clocked {
		d.status.total.Store(done.Total)
		follows := done.Total > 0 || done.Batch.Position > 0 // a loop without a total follows only by shared steps
		r.Course = consensus.Course{Follows: follows, Total: done.Total, Rate: done.Rate, Stride: done.Stride}
		r.Course.MaxGain = done.Limit.Gain
		r.Hold = done.Limit.Why
		recordEpoch(r, done.Epoch)
		r.From = min(done.From, done.Total)
		recordBatch(r, done.Batch)
		d.status.lastStep.Store(kindOf(done))
	}
}

// recordEpoch adds to a result what the trainer reports about its training set.
func recordEpoch(r *Result, epoch remote.Epoch) {
	c := protocol.Coverage{Samples: epoch.Samples, Key: epoch.Missing.Key, Parts: epoch.Parts}
	if c.Missing.UnmarshalText([]byte(epoch.Missing.Bits)) == nil && c.Valid() {
		r.Course.Coverage = c
		r.Course.Pass = epoch.Steps
		r.Seen = epoch.Seen
	}
}

// recordBatch adds to a result what the trainer reports about a batch that it can share.
func recordBatch(r *Result, b remote.Batch) {
	layout := protocol.Layout{MicroBatches: b.MicroBatches, Rows: b.Rows, Splits: b.Splits}
	if b.Sums && layout.Valid() {
		r.Course.Layout = layout
		r.Step = float64(min(b.Position, cmp.Or(r.Course.Total, protocol.MaxPosition)))
		r.Missed = b.Missed
		r.Methods = b.Methods
	}
}
