package worker

import (
	"sync/atomic"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/vec"
)

// wholeModel is the mode in which every block takes and returns a parameter vector.
type wholeModel struct {
	*External
	latest       []float32 // the trainer's parameters after the last block; nil if unknown
	overlapStart time.Time
	captureFirst atomic.Bool
}

// CaptureFirst makes the worker answer the pending calls of State before it gives the trainer new parameters, which are
// those of another model. In place, it always does so.
func (e *External) CaptureFirst() {
	if whole, ok := e.mode.(*wholeModel); ok {
		whole.captureFirst.Store(true)
	}
}

func (e *wholeModel) begin() ([]float32, error) { return e.trainer.Initial() }

func (e *wholeModel) resume() error {
	e.latest = nil
	if err := e.loadState(); err != nil {
		return err
	}
	return e.loadTensors(notShared)
}

// capture leaves the last saved state if the trainer is gone.
func (e *wholeModel) capture() error {
	if e.trainer == nil {
		return nil
	}
	err := e.stage(notShared)
	if err != nil && e.trainer.Gone() {
		e.detach(err)
		return nil
	}
	return err
}

// leave saves the tensors that are not averaged, also after a failure, because the parameters outlast that too.
func (e *wholeModel) leave(cause error) {
	if e.trainer.Left() || e.warmedUp && !e.diverged.Load() && e.trainer.Intact() {
		if err := e.stageTensors(e.spool, notShared); err != nil {
			e.say("trainer    keeping the saved state of step %d: %v", e.saved.Step, err)
			return
		}
	}
	e.saveByeState(cause)
}

// dismiss saves the state of a trainer in its last turn, gives it the final parameters and releases it.
func (e *wholeModel) dismiss(params []float32, why string) {
	if err := e.capture(); err != nil {
		e.say("trainer    keeping the saved state of step %d: %v", e.saved.Step, err)
	}
	if e.trainer != nil {
		e.stop(params, why)
		e.release()
	}
}

// runBlock trains one block, starting over whenever the trainer disconnects.
func (e *wholeModel) runBlock(w *Worker, job consensus.Train) Result {
	r := Result{Trained: consensus.Trained{Block: job.Block}}
	for !w.interrupted(job.Block) {
		if e.trainer == nil {
			if r.Exit = e.awaitTrainer(w, job.Block); r.Exit != nil {
				return r
			}
			continue
		}
		err := e.loadParams(job, &r)
		if err == nil && e.beforeSteps(w, job.Block) {
			if err = e.runSteps(w, job, &r); err == nil {
				return r
			}
		}
		if r.Steps, r.Busy, r.Last = 0, 0, false; err != nil {
			e.detach(err)
		}
	}
	return r
}

// runSteps runs the steps of a block on the attached trainer. The trainer is paused afterwards, unless overlap is on.
func (e *wholeModel) runSteps(w *Worker, job consensus.Train, r *Result) error {
	t, place := e.trainer, e.placeOf(job)
	e.latest = nil // until the block is done
	for w.continues(job, r.Steps) && !r.isOver() {
		before := r.Steps
		err := e.step(w, place, r)
		if r.Steps > 0 && t.Left() { // keep the steps done so far
			break
		}
		if err != nil {
			return err
		}
		if job.Drift != nil && r.Steps > before {
			if err := addDrift(t, job.Drift); err != nil {
				return err
			}
		}
	}
	if w.interrupted(job.Block) && !w.halted.Load() {
		return nil // cancelled: discard the result
	}
	_, before := t.Waits()
	params, err := t.Params()
	if err != nil {
		return err
	}
	_, after := t.Waits()
	r.Busy += after - before
	e.recordLoss(r, t.TakeLoss())
	r.Params, e.latest = params, params
	r.Untimed, e.warmedUp = !e.warmedUp, true // scripts load data and compile in their first steps
	if e.overlap && !w.halted.Load() && !t.Left() && !r.Last {
		return e.runAhead(place, r, max(0, job.Steps-1))
	}
	return nil
}

// runAhead lets the trainer continue after the block that began at place, for up to more steps beyond the next one.
//
// A loop that follows the clock ends after its last step, so that step's turn must bring the final model. The trainer
// therefore waits near the total, and is never told a position that the run's clock may fall short of.
func (e *wholeModel) runAhead(place remote.Place, r *Result, more int) error {
	total := float64(e.Total())
	next := place.After(r.Steps)
	if total > 0 && r.Steps > 0 {
		next = place.After(r.Steps - 1)
		next.Advance = float64(max(r.Course.Stride, 1))
		next = next.After(1)
	}
	next = e.current(next)
	if total > 0 && *next.After(more + 1).Clock >= total {
		return nil
	}
	e.overlapping = true
	e.overlapStart = time.Now()
	return e.trainer.RunAhead(next, more)
}

// loadParams sends the block's parameters to the trainer. With overlap, the steps taken since the last block count
// towards this one, and the mix is applied as a delta.
func (e *wholeModel) loadParams(job consensus.Train, r *Result) error {
	if e.diverged.Swap(false) {
		return e.rollBack(job)
	}
	if e.captureFirst.Swap(false) && !e.overlapping {
		if e.serveStateRequests(); e.trainer == nil {
			return nil
		}
	}
	alone := e.latest != nil && &e.latest[0] == &job.Params[0] // no mix changed the parameters
	if e.overlapping {
		e.overlapping = false
		done, err := e.trainer.Next()
		if err != nil {
			return err
		}
		r.Busy += time.Since(e.overlapStart)
		e.count(r, done)
	} else if !alone {
		return e.trainer.SetParams(job.Params)
	}
	if alone {
		return nil
	}
	return e.trainer.Move(e.latest, job.Params)
}

// rollBack restores the trainer's last saved state, if any, and sends it the block's parameters.
func (e *wholeModel) rollBack(job consensus.Train) error {
	if e.overlapping {
		e.overlapping = false
		if _, err := e.trainer.Next(); err != nil {
			return err
		}
	}
	if err := e.resume(); err != nil {
		return err
	}
	return e.trainer.SetParams(job.Params)
}

// addDrift adds a vector to the parameters between two steps.
func addDrift(t *remote.Trainer, by []float32) error {
	params, err := t.Params()
	if err != nil {
		return err
	}
	vec.Axpy(params, 1, by)
	return t.SetParams(params)
}
