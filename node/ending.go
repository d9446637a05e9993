package node

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/node/internal/report"
	"github.com/starling-ml/starling/node/internal/script"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/wire"
)

// start logs the start of the run, then either joins it or begins training.
func (l *loop) start(ctx context.Context) {
	c := l.config
	l.meter.Emit(l.now(), observe.RunStart{
		ConfigHash: l.options.ConfigHash, Version: l.options.Version, Seed: c.Train.Seed,
		Recipe: string(c.Train.Recipe), Topology: string(c.Topology.Graph), Host: c.Name,
		Steps: l.machine.Steps(),
	})
	l.report.Start(l.ID(), l.Addrs(), l.HTTP(), l.model)
	if l.joining {
		l.ready.Store(&errJoining)
		l.join(ctx)
		l.schedule()
		return
	}
	if l.checkAlreadyFinished(); l.stopReason == "" {
		l.startTraining()
	}
}

// checkAlreadyFinished stops a resumed peer whose checkpoint already meets train.stop.
func (l *loop) checkAlreadyFinished() {
	stop := l.config.Train.Stop
	if stop.Target != nil && l.task != nil && l.machine.Steps() > 0 {
		l.evaluator.submit(l.Estimate())
		l.onEvaluated(<-l.evaluator.scores)
	}
	if l.stopReason == "" {
		l.checkStop()
	}
	l.alreadyFinished = l.stopReason != ""
	switch l.stopReason {
	case "target":
		l.options.Say("finished   this run has reached train.stop.target: change it, or start anew with --fresh")
	case "steps":
		l.options.Say("finished   this run has had its %d steps: raise train.stop.steps, or start anew with --fresh",
			stop.Steps)
	}
}

// startTraining marks the peer ready and arms the timer.
func (l *loop) startTraining() {
	l.report.TrainingStarted(l.status())
	var none error
	l.ready.Store(&none)
	l.schedule()
}

// checkStop ends the run when a stop condition is met.
func (l *loop) checkStop() {
	stop := l.config.Train.Stop
	switch {
	case stop.Time > 0 && l.now() >= consensus.Time(stop.Time.Core()):
		l.stopReason = "time"
	case stop.Steps > 0 && l.machine.Steps() >= uint64(stop.Steps) && !l.machine.Expects():
		l.stopReason = "steps"
	}
}

// onTick does the periodic work, once a second.
func (l *loop) onTick() {
	now := l.now()
	l.meter.Tick(now)
	sent, received := l.Traffic()
	l.meter.Traffic(uint64(sent), uint64(received))
	neighbours := len(l.mesh.Stats().Neighbours)
	silent := l.members.Silent()
	l.metrics.SetNetwork(neighbours,
		map[string]int{"training": len(l.members.List()) - silent, "silent": silent}, l.spectralGap)
	l.metrics.SetOverloaded(l.counters.read().Overloaded())
	if l.members.Refresh(time.Now()) {
		l.onMembersChanged()
	}
	l.announce()
	l.shutdown.Expire()
	l.report.Tick(l.status())
	l.report.Flush(&l.scriptMetrics, l.machine.Steps())
	if l.external != nil {
		if text := l.external.CheckStall(l.config.Worker.Timeout.Std()); text != "" {
			l.report.WarnLimited("W104", "trainer", text)
		}
	}
	if every := l.config.Train.EvalEvery.Core(); every > 0 && now >= l.evaluator.lastAt+consensus.Time(every) {
		l.evaluator.lastAt = now
		if l.task != nil {
			l.evaluator.submit(l.Estimate())
		}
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
			l.stopReason = "target"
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

// shutDown stops training, leaves the mesh, saves the final checkpoint and releases all resources.
func (l *loop) shutDown(ctx context.Context) (Result, error) {
	l.ready.Store(&errEnding)
	l.stopWorker()
	result := Result{Reason: l.stopReason, Round: l.machine.Round(), Steps: l.machine.Steps()}
	if a := l.counters.read(); a.Asked > 0 {
		result.Late = float64(a.Late) / float64(a.Asked)
	}
	result.Params = l.finalModel(ctx)
	errs := []error{l.err, l.leaveMesh()}
	if l.saving {
		l.onSaved(<-l.saved)
	}
	if !l.hasDiverged() && l.stopReason != reasonKilled {
		result.Score = l.finalScore(result.Params)
		errs = append(errs, l.finalSave(result.Params))
	}
	if e := l.external; e != nil {
		e.SetPosition(result.Steps, result.Round, nil)
		errs = append(errs, e.Close(result.Params, l.stopReason))
	}
	l.report.Flush(&l.scriptMetrics, result.Steps)
	exit := 0
	if l.err != nil {
		exit = 1
	}
	l.meter.Emit(l.now(), observe.RunEnd{Reason: l.stopReason, Steps: result.Steps, Exit: exit})
	if l.hasDiverged() {
		l.report.Diverged(l.err)
	} else {
		l.report.Done(result.Reason, result.Steps, result.Score)
	}
	l.closeObservers()
	if l.store != nil {
		errs = append(errs, l.store.Close())
	}
	l.closeIdentity()
	return result, errors.Join(errs...)
}

// finalModel runs the last exchanges with the neighbours and returns the resulting model.
func (l *loop) finalModel(ctx context.Context) []float32 {
	if l.stopReason == reasonKilled || l.alreadyFinished {
		return l.machine.Params()
	}
	if !l.hasDiverged() {
		l.step(consensus.Leaving{}) // hands over what the recipe conserves, such as push-sum mass
		if n := l.shutdown.AwaitHandover(); n > 0 {
			l.options.Say("leaving    %d neighbours did not acknowledge the handover", n)
		}
	}
	x := l.machine.Params()
	if l.stopReason != "target" { // the target was met by the estimate itself
		x = l.retention.Model(x)
	}
	completed := l.stopReason == "steps" || l.stopReason == "time" || l.stopReason == script.ReasonDone
	if completed && l.shutdown.HasPartners() {
		finals := l.shutdown.ExchangeFinals(ctx, l.machine.FinalEstimate(x), l.stopReason == "steps")
		var count int
		x, count = l.machine.FinalAverage(x, finals)
		l.options.Say("final      average with %d finished neighbours; %d still training", count, l.shutdown.Training())
	}
	l.estimate.Store(&Estimate{Round: l.machine.Round(), Steps: l.machine.Steps(), Params: x})
	return x
}

// leaveMesh closes the mesh, and notifies the neighbours unless the node was killed.
func (l *loop) leaveMesh() error {
	if l.stopReason == reasonKilled {
		return l.mesh.Kill()
	}
	return l.mesh.Close()
}

// stopWorker stops the worker and the evaluator. The completed steps of the current block are applied, so that the
// trainer's state and the estimate in the final checkpoint match.
func (l *loop) stopWorker() {
	l.worker.Halt()
	if l.external != nil {
		l.external.BeginShutdown()
	}
	for r := range l.worker.Results() {
		if l.err == nil && l.stopReason != reasonKilled && r.Steps > 0 {
			l.onTrained(r)
		}
	}
	close(l.evaluator.jobs)
	for range l.evaluator.scores {
	}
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

// ErrStorage is wrapped by the error of Run when the final checkpoint could not be written.
var ErrStorage = errors.New("save the last checkpoint")

func (n *Node) closeObservers() {
	ctx, cancel := context.WithTimeout(context.Background(), httpCloseTimeout)
	defer cancel()
	if n.server != nil {
		if err := n.server.Close(ctx); err != nil {
			n.options.Say("close the http server: %v", err)
		}
	}
	if n.log != nil {
		if err := n.log.Close(); err != nil {
			n.options.Say("%v", err)
		}
	}
}

// announce gossips this peer's progress to all members.
func (l *loop) announce() {
	s := l.meter.State(l.now())
	summary := wire.Summary{
		State: wire.Training, Epoch: l.members.Epoch(), Round: l.machine.Round(), Steps: l.machine.Steps(),
		StepTime: consensus.Duration(float64(s.StepTime) * 1e9), Loss: finite(s.Loss), Accuracy: -1,
		Waiting: finite(s.Waiting), Distance: finite(s.Distance),
	}
	if accuracy, ok := s.Eval["eval/accuracy"]; ok {
		summary.Accuracy = finite(accuracy)
	}
	if l.joining {
		summary.State = wire.Joining
	}
	l.mesh.Announce(summary)
}

// finite converts n for the wire format, which allows no NaN or infinity.
func finite(n observe.Number) float32 {
	if f := float64(n); !math.IsNaN(f) && !math.IsInf(f, 0) {
		return float32(f)
	}
	return 0
}

func (l *loop) status() report.Status {
	s := l.Standing()
	return report.Status{
		Steps: l.machine.Steps(), Joining: l.joining, Links: s.Links, Training: l.shutdown.Training(),
		Unreachable: l.unreachable, Suspects: s.Suspects,
	}
}
