package node

import (
	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/train/task"
)

// evaluator scores estimates on the held-out samples in the background, one at a time.
type evaluator struct {
	task   *task.Task
	jobs   chan Estimate
	scores chan evaluation
	busy   bool // owned by the event loop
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

func (j *evaluator) run() {
	defer close(j.scores)
	for e := range j.jobs {
		s, err := j.task.Evaluate(e.Params)
		j.scores <- evaluation{Estimate: e, Score: s, err: err}
	}
}

// submit starts an evaluation unless one is running.
func (j *evaluator) submit(e Estimate) {
	if !j.busy {
		j.busy = true
		j.jobs <- e
	}
}
