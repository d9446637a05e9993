package sums

// This file gives the tasks of a script the step times of a testnet.

import (
	"time"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/summing"
)

// stretch holds a result until its task has lasted its share of Hub.Pace, and reports that time as work. The leader
// thus gives a peer that the testnet has slowed down a smaller portion.
func (s *script) stretch(result *summing.Submit) {
	h := s.hub
	if h.Pace == nil {
		return
	}
	h.mu.Lock()
	began, task := s.taskBegan, s.task
	h.mu.Unlock()

	step := protocol.Duration(h.Pace())
	work := step
	if !result.Whole {
		work = step.Times(float64(task.Count) / float64(s.parts))
	}
	select {
	case <-time.After(time.Until(began.Add(time.Duration(work)))):
	case <-h.ctx.Done():
	}
	result.Work = max(result.Work, work)
	if result.Lone > 0 {
		result.Lone = max(result.Lone, step)
	}
}
