package worker

import (
	"errors"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/batches/summing"
	"github.com/starling-ml/starling/node/internal/sums"
)

// ShareBatches lets the trainer share its batches. depth is that of its state. It must be called before Worker.Run.
func (l *Local) ShareBatches(c *sums.Conversation, depth uint64) {
	l.sums = c
	l.replica.Depth = depth
}

func (l *Local) runBlock(w *Worker, job consensus.Train) Result {
	if l.sums == nil {
		return l.runSteps(w, job)
	}
	var r Result
	last := l.converse(w, job, &r)
	if last.Action == summing.Stop {
		r.Block = job.Block
		r.Err = errors.New(last.Why)
		return r
	}
	l.mu.Lock()
	done, isShared := l.replica.Finish(last)
	if last.Give {
		l.sums.Tell(l.replica.Give())
	}
	l.mu.Unlock()
	if isShared {
		r.Trained = done
		r.NoLoss = last.Action == summing.Load
		return r
	}
	if last.Action == summing.Alone {
		job = summing.AsWritten(job)
	}
	r = l.runSteps(w, job)
	l.replica.TrainedWhole(&r.Trained, last.Action)
	return r
}

// converse trains this peer's tasks, adds their time to r, and returns the last instruction. That is zero if the block
// is interrupted, or the trainer cannot share it.
func (l *Local) converse(w *Worker, job consensus.Train, r *Result) summing.Instruction {
	l.mu.Lock()
	begin, ok := l.replica.Begin(l.trainer, job)
	l.mu.Unlock()
	if ok {
		l.sums.Tell(begin)
	}
	for ok && !w.interrupted(job.Block) {
		select {
		case <-w.wake: // may be stale; check again
		case i := <-l.sums.Instructions():
			switch i.Action {
			case summing.Describe:
				l.mu.Lock()
				l.sums.Tell(l.replica.Describe())
				l.mu.Unlock()
			case summing.Train:
				if i.Audit != summing.NoAudit {
					l.sums.Tell(l.runAudit(w, job.Block, i.Audit, r))
				}
				l.sums.Tell(l.runTask(w, job.Block, i.Task, r))
			default:
				return i
			}
		}
	}
	l.sums.Tell(summing.Detach{})
	return summing.Instruction{}
}

func (l *Local) runAudit(w *Worker, block uint64, scope summing.Scope, r *Result) (sample summing.Sample) {
	l.pace(w, block, l.replica.AuditFraction(scope), r, func() { sample = l.replica.Audit(scope) })
	return sample
}

func (l *Local) runTask(w *Worker, block uint64, task summing.Range, r *Result) (submit summing.Submit) {
	took := l.pace(w, block, l.replica.Fraction(task), r, func() { submit = l.replica.Train(task) })
	submit.Work = consensus.Duration(took)
	return submit
}

// pace runs the work on a fraction of a batch for as long as the trainer's clock says, and returns its time.
func (l *Local) pace(w *Worker, block uint64, fraction float64, r *Result, work func()) time.Duration {
	began := time.Now()
	l.mu.Lock()
	work()
	l.mu.Unlock()
	r.Busy += time.Since(began)
	if l.clock != nil {
		took := time.Duration(float64(l.clock.Next()) * fraction)
		r.Scheduled += took
		w.sleep(began.Add(took), block)
	}
	return time.Since(began)
}
