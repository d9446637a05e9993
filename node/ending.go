package node

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/train/remote"
)

// begin writes the first lines and starts the clock, or looks for the state of the run first.
func (l *loop) begin(ctx context.Context) {
	c := l.config
	l.meter.Emit(l.now(), observe.RunStart{
		ConfigHash: l.options.ConfigHash, Version: l.options.Version, Seed: c.Train.Seed,
		Recipe: string(c.Train.Recipe), Topology: string(c.Topology.Graph), Host: c.Name,
		Steps: l.machine.Steps(),
	})
	l.sayStart()
	if l.joining {
		l.ready.Store(&errJoining)
		l.join(ctx)
		l.schedule()
		return
	}
	if l.finished(); l.stop == "" {
		l.train()
	}
}

// finished ends a run that was over before this peer was started again, of which nothing is to be saved.
func (l *loop) finished() {
	stop := l.config.Train.Stop
	if stop.Target != nil && l.task != nil && l.machine.Steps() > 0 {
		l.judge.try(l.Estimate())
		l.scored(<-l.judge.scores)
	}
	if l.stop == "" {
		l.checkStop()
	}
	l.over = l.stop != ""
	switch l.stop {
	case "target":
		l.options.Say("finished   this run has reached train.stop.target: change it, or start anew with --fresh")
	case "steps":
		l.options.Say("finished   this run has had its %d steps: raise train.stop.steps, or start anew with --fresh",
			stop.Steps)
	}
}

// train starts the clock of a peer that has an estimate to start from.
func (l *loop) train() {
	l.report.isolation(l)
	l.report.last = time.Now()
	var none error
	l.ready.Store(&none)
	l.schedule()
}

// checkStop ends the run when a stop condition is met.
func (l *loop) checkStop() {
	stop := l.config.Train.Stop
	switch {
	case stop.Time > 0 && l.now() >= consensus.Time(stop.Time.Core()):
		l.stop = "time"
	case stop.Steps > 0 && l.machine.Steps() >= uint64(stop.Steps) && !l.machine.Expects():
		l.stop = "steps"
	}
}

// ticked does what is due once a second.
func (l *loop) ticked() {
	now := l.now()
	l.meter.Tick(now)
	sent, received := l.Traffic()
	l.meter.Traffic(uint64(sent), uint64(received))
	neighbours := len(l.mesh.Stats().Neighbours)
	silent := len(l.members.silent)
	l.metrics.SetNetwork(neighbours,
		map[string]int{"training": len(l.members.list) - silent, "silent": silent}, l.gap)
	l.metrics.SetOverloaded(l.account.read().Overloaded())
	if l.members.refresh(l.membersNow()) {
		l.rewired()
	}
	l.announce()
	l.report.tick(l)
	l.warnOutlasted()
	l.expireFinals()
	l.trusts()
	l.advise()
	l.answers()
	l.stalled()
	l.figured()
	l.refusals()
	if every := l.config.Train.EvalEvery.Core(); every > 0 && now >= l.evalAt+consensus.Time(every) {
		l.evalAt = now
		if l.task != nil {
			l.judge.try(l.Estimate())
		}
	}
}

// scored takes an evaluation.
func (l *loop) scored(s score) {
	l.judge.busy = false
	if s.err != nil {
		if l.meter.Warn(l.now(), "W102", s.err.Error()) {
			l.options.Say("evaluation %v", s.err)
		}
		return
	}
	l.meter.Over("W102")
	l.meter.Emit(l.now(), observe.Eval{Step: s.Steps, On: "own", Metrics: l.metricsOf(s.Score)})
	if loss := s.Loss; !math.IsNaN(loss) && !math.IsInf(loss, 0) {
		l.heldOut = &loss
	}
	l.report.score(l, s)
	if t := l.config.Train.Stop.Target; t != nil && l.config.Testnet == nil {
		value := l.metricsOf(s.Score)[t.Metric]
		if (t.AtLeast != nil && value >= *t.AtLeast) || (t.AtMost != nil && value <= *t.AtMost) {
			l.stop = "target"
		}
	}
}

// metricsOf names the parts of a score as the event log does.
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

// save takes a snapshot and writes it beside the loop. While one is being written the next is skipped:
// the machine asks again after its interval.
func (l *loop) save() {
	if l.saving {
		return
	}
	s := l.snapshot()
	l.saving = true
	go func() { l.saved <- l.Node.save(s) }()
}

func (l *loop) checkpointed(done observe.Checkpoint) {
	l.saving = false
	l.meter.Emit(l.now(), done)
	switch failed := done.Outcome != "ok"; {
	case failed && !l.unsaved: // told once: nothing changes until somebody does something
		l.options.Say("%s; %s", done.Error, diskHint(done.Error))
	case !failed && l.unsaved:
		l.options.Say("checkpoint step %d saved in %s: it works again", done.Step, l.config.Checkpoint.Dir)
	}
	l.unsaved = done.Outcome != "ok"
}

// end says goodbye, keeps what was learned, and closes everything.
func (l *loop) end(ctx context.Context) (Result, error) {
	l.ready.Store(&errEnding)
	l.stopWorker()
	result := Result{Reason: l.stop, Round: l.machine.Round(), Steps: l.machine.Steps()}
	if a := l.account.read(); a.Asked > 0 {
		result.Late = float64(a.Late) / float64(a.Asked)
	}
	result.Params = l.conclude(ctx)
	errs := []error{l.failed, l.part()}
	if l.saving {
		l.checkpointed(<-l.saved)
	}
	if !l.spoiled() && l.stop != killed {
		result.Score = l.lastScore(result.Params)
		errs = append(errs, l.lastSave(result.Params))
	}
	if e := l.worker.external; e != nil {
		e.place.Store(&remote.Place{Step: result.Steps, Round: result.Round, Data: e.place.Load().Data})
		errs = append(errs, e.close(result.Params, l.stop))
	}
	l.figured()
	exit := 0
	if l.failed != nil {
		exit = 1
	}
	l.meter.Emit(l.now(), observe.RunEnd{Reason: l.stop, Steps: result.Steps, Exit: exit})
	l.sayEnd(result)
	l.closeObservers()
	if l.store != nil {
		errs = append(errs, l.store.Close())
	}
	l.closeIdentity()
	return result, errors.Join(errs...)
}

// conclude does the last exchanges with the neighbours and returns the model that the run ends with.
func (l *loop) conclude(ctx context.Context) []float32 {
	if l.stop == killed || l.over {
		return l.machine.Params()
	}
	l.handOver()
	x := l.machine.Params()
	if l.stop != "target" { // it is the estimate that reached the target
		x = l.retention.model(x)
	}
	if l.completed() {
		x = l.finalAverage(ctx, x)
	}
	l.estimate.Store(&Estimate{Round: l.machine.Round(), Steps: l.machine.Steps(), Params: x})
	return x
}

// part leaves the network, with a goodbye unless the node is killed.
func (l *loop) part() error {
	if l.stop == killed {
		return l.mesh.Kill()
	}
	return l.mesh.Close()
}

// stopWorker ends the goroutines beside the loop. The block in flight counts as far as it came, so that
// the trainer and the estimate in the last checkpoint are of one moment.
func (l *loop) stopWorker() {
	l.worker.halt()
	for r := range l.worker.results {
		if l.failed == nil && l.stop != killed && r.Steps > 0 {
			l.trained(r)
		}
	}
	close(l.judge.jobs)
	for range l.judge.scores {
	}
}

func (l *loop) lastScore(params []float32) *train.Score {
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

func (l *loop) lastSave(params []float32) error {
	if l.store == nil || l.machine.Steps() == 0 || l.over {
		return nil
	}
	s := l.snapshot()
	s.model, s.state.Vectors[estimateVector] = params, params
	done := l.Node.save(s)
	l.meter.Emit(l.now(), done)
	if done.Outcome != "ok" {
		return fmt.Errorf("%w: %s", ErrStorage, done.Error)
	}
	l.options.Say("checkpoint step %d saved in %s", done.Step, l.config.Checkpoint.Dir)
	return nil
}

// ErrStorage is in the error of Run when the last checkpoint could not be written.
var ErrStorage = errors.New("save the last checkpoint")

func (n *Node) closeObservers() {
	ctx, cancel := context.WithTimeout(context.Background(), closing)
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
