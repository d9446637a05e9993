package node

import (
	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/train/task"
)

// evaluator scores estimates on the held-out samples in the background, one at a time.
type evaluator struct {
	task   *task.Task
	jobs   chan Estimate
	scores chan evaluation

	// The event loop owns these fields.
	busy     bool
	lastAt   consensus.Time // when the last periodic evaluation was due
	lastLoss *float64       // last finite loss, if any
}

// evaluation is the score of one estimate.
type evaluation struct {
	Estimate
	train.Score
	err error
}

func newEvaluator(t *task.Task) *evaluator {
	return &evaluator{task: t, jobs: make(chan Estimate, 1), scores: make(chan evaluation, 1)}
}

func (v *evaluator) run() {
	defer close(v.scores)
	for e := range v.jobs {
		s, err := v.task.Evaluate(e.Params)
		v.scores <- evaluation{Estimate: e, Score: s, err: err}
	}
}

// submit starts an evaluation unless one is running.
func (v *evaluator) submit(e Estimate) {
	if !v.busy {
		v.busy = true
		v.jobs <- e
	}
}
