package worker

import (
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/vec"
)

// wholeModel is the mode in which every block takes and returns a parameter vector.
type wholeModel struct {
	*driver
	latest       []float32 // the trainer's parameters after the last block; nil if unknown
	overlapStart time.Time
}

func (m *wholeModel) begin() ([]float32, error) { return m.trainer.Initial() }

func (m *wholeModel) resume() error {
	m.latest = nil
	if err := m.loadState(); err != nil {
		return err
	}
	return m.loadTensors(notShared)
}

// capture leaves the last saved state if the trainer is gone.
func (m *wholeModel) capture() error {
	if m.trainer == nil {
		return nil
	}
	err := m.stage(notShared)
	if err != nil && m.trainer.Gone() {
		m.detach(err)
		return nil
	}
	return err
}

// leave saves the tensors that are not averaged, also after a failure, because the parameters outlast that too.
func (m *wholeModel) leave(cause error) {
	if m.trainer.Left() || m.warmedUp && !m.signals.diverged.Load() && m.trainer.Intact() {
		if err := m.stageTensors(m.spool, notShared); err != nil {
			m.say("trainer    keeping the saved state of step %d: %v", m.saved.Step, err)
			return
		}
	}
	m.saveByeState(cause)
}

// dismiss saves the state of a trainer in its last turn, gives it the final parameters and releases it.
func (m *wholeModel) dismiss(params []float32, why string) {
	if err := m.capture(); err != nil {
		m.say("trainer    keeping the saved state of step %d: %v", m.saved.Step, err)
	}
	if m.trainer != nil {
		m.stop(params, why)
		m.release()
	}
}

// runBlock trains one block, starting over whenever the trainer disconnects.
func (m *wholeModel) runBlock(w *Worker, job consensus.Train) Result {
	r := Result{Trained: consensus.Trained{Block: job.Block}}
	for !w.interrupted(job.Block) {
		if m.trainer == nil {
			if r.Exit = m.awaitTrainer(w, job.Block); r.Exit != nil {
				return r
			}
			continue
		}
		err := m.loadParams(job, &r)
		if err == nil && m.beforeSteps(w, job.Block) {
			if err = m.runSteps(w, job, &r); err == nil {
				return r
			}
		}
		if r.Steps, r.Busy, r.Last = 0, 0, false; err != nil {
			m.detach(err)
		}
	}
	return r
}

// runSteps runs the steps of a block on the attached trainer. The trainer is paused afterwards, unless overlap is on.
func (m *wholeModel) runSteps(w *Worker, job consensus.Train, r *Result) error {
	t, place := m.trainer, m.placeOf(job)
	m.latest = nil // until the block is done
	for w.continues(job, r.Steps) && !r.isOver() {
		before := r.Steps
		err := m.step(w, place, r)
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
	m.recordLoss(r, t.TakeLoss())
	r.Params, m.latest = params, params
	r.Untimed, m.warmedUp = !m.warmedUp, true // scripts load data and compile in their first steps
	if m.overlap && !w.halted.Load() && !t.Left() && !r.Last {
		return m.runAhead(place, r, max(0, job.Steps-1))
	}
	return nil
}

// runAhead lets the trainer continue after the block that began at place, for up to more steps beyond the next one.
//
// A loop that follows the clock ends after its last step, so that step's turn must bring the final model. The trainer
// therefore waits near the total, and is never told a position that the run's clock may fall short of.
func (m *wholeModel) runAhead(place remote.Place, r *Result, more int) error {
	total := float64(m.status.total.Load())
	next := place.After(r.Steps)
	if total > 0 && r.Steps > 0 {
		next = place.After(r.Steps - 1)
		next.Advance = float64(max(r.Course.Stride, 1))
		next = next.After(1)
	}
	next = m.current(next)
	if total > 0 && *next.After(more + 1).Clock >= total {
		return nil
	}
	m.overlapping = true
	m.overlapStart = time.Now()
	return m.trainer.RunAhead(next, more)
}

// loadParams sends the block's parameters to the trainer. With overlap, the steps taken since the last block count
// towards this one, and the mix is applied as a delta.
func (m *wholeModel) loadParams(job consensus.Train, r *Result) error {
	if m.signals.diverged.Swap(false) {
		return m.rollBack(job)
	}
	if m.signals.captureFirst.Swap(false) && !m.overlapping {
		if m.serveStateRequests(); m.trainer == nil {
			return nil
		}
	}
	alone := m.latest != nil && &m.latest[0] == &job.Params[0] // no mix changed the parameters
	if m.overlapping {
		m.overlapping = false
		done, err := m.trainer.Next()
		if err != nil {
			return err
		}
		r.Busy += time.Since(m.overlapStart)
		m.count(r, done)
	} else if !alone {
		return m.trainer.SetParams(job.Params)
	}
	if alone {
		return nil
	}
	return m.trainer.Move(m.latest, job.Params)
}

// rollBack restores the trainer's last saved state, if any, and sends it the block's parameters.
func (m *wholeModel) rollBack(job consensus.Train) error {
	if m.overlapping {
		m.overlapping = false
		if _, err := m.trainer.Next(); err != nil {
			return err
		}
	}
	if err := m.resume(); err != nil {
		return err
	}
	return m.trainer.SetParams(job.Params)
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
