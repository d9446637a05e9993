package node

import (
	"errors"
	"fmt"
	"math"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/node/internal/worker"
	"github.com/starling-ml/starling/observe"
)

// beginBlock submits a block to the worker.
func (l *loop) beginBlock(job consensus.Train) {
	l.checkLinked()
	if l.external != nil {
		l.external.SetPosition(l.machine.Steps(), l.machine.Round(), l.scriptData(job.Share))
		l.external.SetCoverage(l.machine.Coverage())
	}
	l.saveBeforeBlock()
	l.worker.Submit(job)
}

// onTrained handles the result of a block.
func (l *loop) onTrained(r worker.Result) {
	if l.worker.Cancelled(r.Block) { // the result raced with the cancellation
		l.step(r.Trained)
		return
	}
	if r.Exit != nil {
		l.onExit(r.Exit)
		return
	}
	if r.Lost {
		l.onParametersLost()
		return
	}
	if r.Err != nil {
		l.err = &divergenceError{step: l.machine.Steps() + uint64(r.Steps), cause: r.Err}
		l.stopReason = reasonDiverged
		return
	}
	if l.trainerDone = l.trainerDone || r.Last; !r.Last || r.Steps > 0 {
		l.stepped, l.nothingNew = true, false
		l.describeSharing(&r)
		l.placeResumed(&r)
		l.recordBlock(r)
		l.step(r.Trained)
	}
	if r.Last && l.stopReason == "" {
		l.finish(l.endOf(r))
	}
}

// recordBlock passes a completed block to the counters, the console and the event log.
func (l *loop) recordBlock(r worker.Result) {
	l.counters.addBlock(r)
	l.report.Block(r)
	l.report.Limits(r)
	l.report.AddFingerprints(r.Batches, r.Split)
	loss := observe.Number(r.Loss)
	if r.NoLoss {
		loss = observe.Number(math.NaN())
	}
	if l.external != nil && (!r.NoLoss || r.LossNotFinite) {
		l.scriptMetrics.RecordLoss(float64(loss))
	}
	l.meter.Emit(l.now(), observe.Step{
		Step: l.machine.Steps() + uint64(r.Steps), Steps: r.Steps, Loss: loss,
		Compute: observe.Number(r.Took().Seconds()),
	})
}

// onDiverged resets the trainer after the machine has rolled back a diverged block, or ends the run if no retries are
// left.
func (l *loop) onDiverged(e consensus.Diverged) {
	what := e.What
	if e.At >= 0 {
		what += fmt.Sprintf(", in tensor %q", l.model.Name(e.At))
	}
	l.err = &divergenceError{step: e.Steps, cause: errors.New(what)}
	if e.Tries > 0 {
		if err := l.worker.Reset(); err == nil {
			notice.Rollback.Sayf(l.options.Say, "",
				"%v; no other peer got that step, rolling back (retries left: %d)", l.err, e.Tries)
			l.err = nil
			return
		}
	}
	l.stopReason = reasonDiverged
}
