package node

import (
	"math"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/train"
)

// evaluator tracks the evaluations on the held-out samples, which run in the background, one at a time.
type evaluator struct {
	scores   chan evaluation
	busy     bool
	lastAt   consensus.Time // when the last periodic evaluation was due
	lastLoss *float64       // last finite loss, if any
	shared   []float32      // at a site, the estimate after the last mix, which lacks the bias of its own steps since
	printDue bool           // the scores of all sites are printed at the next tick, when the others have sent theirs
}

// evaluation is the score of one estimate.
type evaluation struct {
	steps uint64
	train.Score
	err error
}

// startEvaluation scores the current estimate, unless an evaluation is running or the model is not built in.
func (l *loop) startEvaluation() {
	if l.evaluator.busy || l.task == nil || l.stopReason != "" {
		return
	}
	l.evaluator.busy = true
	e := l.Estimate()
	if l.evaluator.shared != nil {
		e.Params = l.evaluator.shared
	}
	go func() {
		s, err := l.task.Evaluate(e.Params)
		l.evaluator.scores <- evaluation{e.Steps, s, err}
	}()
}

// onEvaluated records an evaluation and checks train.stop.target.
func (l *loop) onEvaluated(s evaluation) {
	l.evaluator.busy = false
	if s.err != nil {
		l.report.WarnLimited("W102", "evaluation", s.err.Error())
		return
	}
	l.meter.ClearWarning("W102")
	l.meter.Emit(l.now(), observe.Eval{Step: s.steps, On: "own", Metrics: l.metricsOf(s.Score)})
	if loss := s.Loss; !math.IsNaN(loss) && !math.IsInf(loss, 0) {
		l.evaluator.lastLoss = &loss
	}
	l.evaluator.printDue = l.report.Evaluation(s.steps, s.Score)
	l.shareScore(s.Score)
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
