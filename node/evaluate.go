package node

import (
	"math"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/observe"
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

// onEvaluated records an evaluation and checks train.stop.target.
func (l *loop) onEvaluated(s evaluation) {
	l.evaluator.busy = false
	if s.err != nil {
		l.report.WarnLimited("W102", "evaluation", s.err.Error())
		return
	}
	l.meter.Over("W102")
	l.meter.Emit(l.now(), observe.Eval{Step: s.Steps, On: "own", Metrics: l.metricsOf(s.Score)})
	if loss := s.Loss; !math.IsNaN(loss) && !math.IsInf(loss, 0) {
		l.evaluator.lastLoss = &loss
	}
	l.report.Evaluation(s.Steps, s.Score)
	if t := l.config.Train.Stop.Target; t != nil && l.config.Testnet == nil {
		value := l.metricsOf(s.Score)[t.Metric]
		if (t.AtLeast != nil && value >= *t.AtLeast) || (t.AtMost != nil && value <= *t.AtMost) {
			l.stopReason = reasonTarget
		}
	}
}

// metricsOf returns a score under the metric names of the event log.
func (n *Node) metricsOf(s train.Score) map[string]float64 {
	m := map[string]float64{"eval/loss": s.Loss}
	classes := n.task.Classes()
	if classes == nil {
		m["eval/rmse"] = s.RMSE
		return m
	}
	m["eval/accuracy"] = s.Accuracy
	for i, name := range classes {
		if s.Support[i] > 0 {
			m["eval/recall/"+name] = s.Recall[i]
		}
	}
	return m
}

func (l *loop) finalScore(params []float32) *train.Score {
	if l.task == nil {
		return nil
	}
	s, err := l.task.Evaluate(params)
	if err != nil {
		l.options.Say("evaluation %v", err)
		return nil
	}
	l.meter.Emit(l.now(), observe.Eval{Step: l.machine.Steps(), On: "own", Metrics: l.metricsOf(s)})
	return &s
}
