package node

import (
	"context"
	"errors"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/lifecycle"
	"github.com/starling-ml/starling/node/internal/script"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/train"
)

// Result describes how a run ended.
type Result struct {
	Reason string // stopped, killed, time, steps, target, diverged, trainer done or trainer failed
	Round  uint64
	Steps  uint64
	Score  *train.Score // on the held-out samples; nil when it could not be measured
	// Scores holds the scores of all sites; it is nil unless the node trains on its own table.
	Scores *observe.Scores
	Params []float32 // nil with Options.InPlace
	// Late is the time by which steps overran worker.compute.step, as a fraction of the scheduled time.
	Late float64
	// StepsLeft is the number of steps by which the model is short of the run's total. It is 0 without a total.
	StepsLeft uint64
	// Role is nil without worker.speakers.
	Role *Role
}

// Values of Result.Reason. Package script has two more.
const (
	reasonStopped  = "stopped"
	reasonKilled   = "killed"
	reasonTime     = string(consensus.TimeLimit)
	reasonSteps    = string(consensus.StepLimit)
	reasonTarget   = "target"
	reasonDiverged = "diverged"
)

// stopFor ends the run, unless it is already ending for another reason.
func (l *loop) stopFor(reason string) {
	if l.stopReason == "" || reason == reasonKilled {
		l.stopReason = reason
	}
}

// abort ends the run without a final average, or cuts short the one in progress.
func (l *loop) abort(reason string) {
	if l.speaker != nil {
		l.speaker.Stop()
	}
	if l.stopFor(reason); l.machine.Phase() == lifecycle.Finishing {
		l.step(consensus.Leaving{})
	}
}

// interruption returns the reason for a run whose context is done.
func interruption(ctx context.Context) string {
	if errors.Is(context.Cause(ctx), ErrKilled) {
		return reasonKilled
	}
	return reasonStopped
}

// onExit ends the run after the training script has exited for good.
func (l *loop) onExit(e *script.Exit) {
	if l.stopReason == "" {
		l.stopReason, l.err = e.Reason, e.Err
	}
}

// hasDiverged reports whether the run ended because training diverged. Any other failure leaves a usable estimate.
func (l *loop) hasDiverged() bool { return errors.Is(l.err, ErrDiverged) }

// checkAlreadyFinished stops a resumed peer whose checkpoint already meets train.stop.
func (l *loop) checkAlreadyFinished() {
	stop := l.config.Train.Stop
	if stop.Target != nil && l.task != nil && l.machine.Steps() > 0 {
		l.startEvaluation()
		l.onEvaluated(<-l.evaluator.scores)
	}
	l.stopFor(string(l.machine.LimitReached(l.now())))
	l.alreadyFinished = l.stopReason != ""
	switch l.stopReason {
	case reasonTarget:
		l.options.Say("finished   this run has reached train.stop.target: change it, or start anew with --fresh")
	case reasonSteps:
		l.options.Say("finished   this run has completed its %d steps: raise train.stop.steps, or start anew with --fresh",
			stop.Steps)
	}
}

// stopTraining stops the worker and tells the machine how the run ends. The event loop then runs the last exchanges.
func (l *loop) stopTraining() {
	l.ready.Store(&errEnding)
	l.stopWorker()
	if l.external != nil { // a joining peer asks for the buffers after the parameters, which it may still be fetching
		joiners := len(l.mesh.Members()) > 1 || l.mesh.Uploading()
		l.releaseBuffers = l.external.EndOffers(joiners && l.interrupt != nil && l.err == nil)
	}
	l.result = Result{Reason: l.stopReason, Round: l.machine.Round(), Steps: l.machine.Steps()}
	if a := l.counters.read(); a.Asked > 0 {
		l.result.Late = float64(a.Late) / float64(a.Asked)
	}
	switch {
	case l.stopReason == reasonKilled || l.alreadyFinished || l.hasDiverged():
	case l.stopReason == reasonSteps || l.stopReason == reasonTime || l.stopReason == script.ReasonDone:
		l.finish(consensus.Finish{})
	default: // a target was met by the estimate itself
		l.step(consensus.Leaving{KeepEstimate: l.stopReason == reasonTarget})
	}
}

// finish begins the final average, unless the parameters have gone with the trainer.
func (l *loop) finish(ev consensus.Event) {
	if l.external != nil {
		l.external.BeginEnding(l.worker)
	}
	if l.external != nil && !l.external.HasParameters() {
		l.leaveWithoutModel()
	} else {
		l.step(ev)
	}
}

// shutDown saves the final checkpoint and releases all resources. The mesh closes in the background: the checkpoint
// never waits for the network, and the neighbours do not wait for the disk.
func (l *loop) shutDown() (Result, error) {
	result := l.result
	result.Role = l.role()
	if result.Params = l.machine.Params(); l.hasDiverged() { // the machine has not ended
		result.Params = l.machine.Model()
	}
	if s, _ := l.machine.Job(); s.Total > 0 && !s.Done() {
		result.StepsLeft = s.Total - uint64(s.Position)
	} else if final := l.machine.Final(); final != nil {
		result.StepsLeft = final.Shortfall
	}
	l.announce()
	usable := !l.hasDiverged() && l.stopReason != reasonKilled
	l.finalBuffers.Discard()
	if usable && l.external != nil {
		l.external.SettleBuffers(l.ctx)
	}
	if usable && l.scores != nil { // the other sites need it before the mesh closes
		result.Score = l.finalScore(result.Params)
	}
	awaitMesh := l.leaveMesh(l.shareFinalScore(result))
	errs := []error{l.err}
	if l.awaitSaves(); usable {
		if l.scores == nil {
			result.Score = l.finalScore(result.Params)
		}
		errs = append(errs, l.finalSave())
	}
	if e := l.external; e != nil {
		e.SetPosition(result.Steps, result.Round, nil)
		why := l.stopReason
		if result.Params == nil && (!l.hasModel() || l.hasDiverged() || errors.Is(l.err, errModelLost)) {
			why = "" // the script holds these parameters, and must not save them as its result
		}
		interrupts := l.interruptsLoop()
		errs = append(errs, e.Close(result.Params, why), l.saveScriptResult(interrupts))
	}
	if errs = append(errs, awaitMesh()); l.releaseBuffers != nil {
		l.releaseBuffers()
	}
	result.Scores = l.finalScores.Load()
	l.report.Flush(&l.scriptMetrics, result.Steps)
	exit := 0
	if l.err != nil {
		exit = 1
	}
	l.meter.Emit(l.now(), observe.RunEnd{Reason: l.stopReason, Steps: result.Steps, Exit: exit})
	if l.hasDiverged() {
		l.report.Diverged(l.err)
	} else {
		l.reportEnd(result)
	}
	l.closeObserversInTime()
	if l.store != nil {
		errs = append(errs, l.store.Close())
	}
	l.hub.Close()
	l.closeSpeaker()
	l.closeIdentity()
	return result, errors.Join(errs...)
}

// closeTimeout bounds the wait for the mesh, and that for the event log, at shutdown.
const closeTimeout = 10 * time.Second

// inBackground starts closing a resource. The returned function waits for that until timeout has passed, and then
// abandons it.
func (n *Node) inBackground(what string, timeout time.Duration, closeIt func() error) (wait func() error) {
	done := make(chan error, 1)
	go func() { done <- closeIt() }()
	return func() error {
		select {
		case err := <-done:
			return err
		case <-time.After(timeout):
			n.options.Say("leaving    %s did not close within %s; the agent ends without it", what, timeout)
			return nil
		}
	}
}

// closeObserversInTime is closeObservers with a bound, since the event log may be on a disk that does not answer.
func (n *Node) closeObserversInTime() {
	_ = n.inBackground("the event log", closeTimeout, func() error {
		n.closeObservers() // it prints its errors
		return nil
	})()
}

// leaveMesh starts closing the mesh, and notifies the neighbours unless the node was killed. A peer that has finished
// first completes its uploads to joining peers. last runs just before the mesh closes.
func (l *loop) leaveMesh(last func()) (wait func() error) {
	if l.stopReason == reasonKilled {
		return l.inBackground("the network", l.meshTimeout, l.mesh.Kill)
	}
	closeMesh := func() error {
		last()
		return l.closeMesh(l.mesh)
	}
	if l.interrupt == nil || l.err != nil || !l.mesh.Uploading() {
		return l.inBackground("the network", l.meshTimeout, closeMesh)
	}
	l.options.Say("serving    this agent ends when the joining peers have the model; Ctrl-C ends it now")
	final, closing := l.machine.Snapshots(), make(chan func() error, 1)
	err := l.updateLinks()
	go func() {
		l.mesh.Linger(l.ctx, final)
		closing <- l.inBackground("the network", l.meshTimeout, closeMesh)
	}()
	return func() error { return errors.Join(err, (<-closing)()) }
}

// stopWorker stops the worker and the evaluator. The completed steps of the current block are applied, so that the
// trainer's state and the estimate in the final checkpoint match.
func (l *loop) stopWorker() {
	l.worker.Halt()
	l.hub.Hurry()
	if l.external != nil {
		l.external.BeginShutdown()
	}
	for r := range l.worker.Results() {
		if l.err == nil && l.stopReason != reasonKilled && r.Steps > 0 {
			l.onTrained(r)
		}
	}
	l.results = nil
	if l.evaluator.busy {
		<-l.evaluator.scores
	}
}
