package worker

import (
	"cmp"
	"encoding/hex"
	"math"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/train/remote"
)

// reasonFinished tells a script that the run's clock has reached its total.
const reasonFinished = "finished"

// SetClock sets the run's clock, and the position of the model. They may move on while a block waits for a trainer, or
// during a long step.
func (e *External) SetClock(clock, model float64) {
	e.position.Store(math.Float64bits(clock))
	e.modelAt.Store(math.Float64bits(model))
}

// SetCoverage sets the parts of the training set that no peer has trained.
func (e *External) SetCoverage(c protocol.Coverage) {
	if c.Samples > 0 {
		e.missing.Store(&remote.Parts{Key: c.Key, Bits: hex.EncodeToString([]byte(c.Missing))})
	}
}

// Resume sets the position of the state that was passed to Restore, if any.
func (e *External) Resume(position float64) {
	e.SetClock(position, position)
	e.savedAt.Store(math.Float64bits(position))
}

// SavedPosition returns the position of the parameters to which a trainer that trains in place is rolled back.
func (e *External) SavedPosition() float64 { return math.Float64frombits(e.savedAt.Load()) }

// Total returns the steps that the trainer has declared, or 0 if it does not follow the run's clock.
func (e *External) Total() uint64 { return e.total.Load() }

// placeOf returns the place at which a block begins.
func (e *External) placeOf(job consensus.Train) remote.Place {
	place := *e.place.Load()
	if e.clocked {
		place.Clock, place.Advance, place.Gain = &job.Clock.Position, job.Clock.Advance, job.Clock.Gain
	}
	place.Missing = e.missing.Load()
	return place
}

// current moves a place on to the run's current position. The clock that a trainer sees never decreases.
func (e *External) current(place remote.Place) remote.Place {
	if !e.clocked {
		return place
	}
	e.told = max(e.told, math.Float64frombits(e.position.Load()))
	if place.Clock != nil {
		e.told = max(e.told, *place.Clock)
	}
	place.Clock, place.Advance, place.Gain = new(e.told), max(place.Advance, 1), max(place.Gain, 1)
	if total := e.Total(); total == 0 { // the block may have been planned for an earlier trainer
		place.Gain = 1
	} else {
		*place.Clock = min(e.told, float64(total))
	}
	return place
}

// reached returns the position in the run to which the steps of a result have taken the trainer.
func (e *External) reached(r *Result, done remote.Step) float64 {
	switch {
	case done.Batch.Position > 0:
		return float64(done.Batch.Position)
	case e.clocked && done.Total > 0:
		return e.told + float64(done.Steps)
	}
	return float64(e.place.Load().After(r.Steps).Step)
}

// recordCourse adds to a result what the trainer reports about its schedule.
func (e *External) recordCourse(r *Result, done remote.Step) {
	if done.Steps > 0 && e.clocked {
		e.total.Store(done.Total)
		follows := done.Total > 0 || done.Batch.Position > 0 // a loop without a total follows only by shared steps
		r.Course = consensus.Course{Follows: follows, Total: done.Total, Rate: done.Rate, Stride: done.Stride}
		r.Course.MaxGain = done.Limit.Gain
		r.Hold = done.Limit.Why
		recordEpoch(r, done.Epoch)
		r.From = min(done.From, done.Total)
		recordBatch(r, done.Batch)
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
	}
}
