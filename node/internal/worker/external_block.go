package worker

import (
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/node/internal/script"
	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/vec"
)

// runBlock trains one block, starting over whenever the trainer disconnects.
func (e *External) runBlock(w *Worker, job consensus.Train) Result {
	r := Result{Trained: consensus.Trained{Block: job.Block}}
	for !w.interrupted(job.Block) {
		if e.trainer == nil {
			if r.Exit = e.awaitTrainer(w, job.Block); r.Exit != nil {
				return r
			}
			continue
		}
		err := e.runSteps(w, job, &r)
		if err == nil {
			return r
		}
		r.Steps, r.Busy = 0, 0
		e.detach(err)
	}
	return r
}

// awaitTrainer blocks until a trainer attaches, the block is interrupted or the script exits for good.
func (e *External) awaitTrainer(w *Worker, block uint64) *script.Exit {
	for !w.interrupted(block) {
		select {
		case t := <-e.listener.Trainers():
			e.attach(t)
			return nil
		case <-w.wake: // may be stale; check again
		case end := <-e.script.Exited():
			return &end
		}
	}
	return nil
}

// runSteps runs the steps of a block on the attached trainer. The trainer is paused afterwards, unless overlap is on.
func (e *External) runSteps(w *Worker, job consensus.Train, r *Result) error {
	t, place := e.trainer, *e.place.Load()
	if err := e.loadParams(job, r); err != nil {
		return err
	}
	if err := e.serveStateRequest(); err != nil {
		return err
	}
	e.latest = nil // until the block is done
	for w.continues(job, r.Steps) {
		at := place
		at.Step += uint64(r.Steps)
		began := time.Now()
		if err := t.Go(at); err != nil {
			return err
		}
		done, err := t.Next()
		if r.Steps > 0 && t.Left() { // keep the steps done so far
			e.saveByeState(err, at.Step)
			break
		}
		if err != nil {
			return err
		}
		took := time.Since(began)
		r.Busy += took
		e.longestStep.Store(max(e.longestStep.Load(), int64(took)))
		e.count(r, done)
		if job.Drift != nil {
			if err := addDrift(t, job.Drift); err != nil {
				return err
			}
		}
	}
	if w.interrupted(job.Block) && !w.halted.Load() {
		return nil // cancelled: discard the result
	}
	params, err := t.Params()
	if err != nil {
		return err
	}
	r.Params, e.latest = params, params
	r.Untimed, e.warmedUp = !e.warmedUp, true // scripts load data and compile in their first steps
	if e.overlap && !w.halted.Load() && !t.Left() {
		place.Step += uint64(r.Steps)
		e.overlapping, e.overlapStart = true, time.Now()
		return t.Lend(place, max(0, job.Steps-1))
	}
	return nil
}

// loadParams sends the block's parameters to the trainer. With overlap, the steps taken since the last block count
// towards this one, and the mix is applied as a delta.
func (e *External) loadParams(job consensus.Train, r *Result) error {
	if e.diverged.Swap(false) {
		return e.rollBack(job)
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
func (e *External) rollBack(job consensus.Train) error {
	if e.overlapping {
		e.overlapping = false
		if _, err := e.trainer.Next(); err != nil {
			return err
		}
	}
	if e.saved.Data != nil {
		if err := e.trainer.Restore(e.saved.Step, e.saved.Data); err != nil {
			return err
		}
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

// count adds reported steps to a result.
func (e *External) count(r *Result, done remote.Step) {
	r.Steps += done.Steps
	if e.script != nil {
		e.script.MarkTrained()
	}
	if done.Loss != nil {
		e.loss, e.hasLoss = float32(*done.Loss), true
	}
	r.Loss, r.NoLoss = e.loss, !e.hasLoss
}
