package node

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/node/internal/report"
	"github.com/starling-ml/starling/node/internal/shutdown"
	"github.com/starling-ml/starling/node/internal/worker"
	"github.com/starling-ml/starling/observe"
)

// loop is the state of a running node. Only the goroutine of Run uses it.
type loop struct {
	*Node
	report    *report.Reporter
	shutdown  *shutdown.Coordinator
	evaluator evaluator
	saver

	exchange   exchange
	fragmented bool // the recipe is trickle

	timer   *time.Timer
	tick    *time.Ticker
	joined  chan func()          // delivers the result of exchange.join
	results <-chan worker.Result // nil once the worker has stopped

	job           consensus.Train  // the current block
	frameBytes    int64            // encoded size of the last estimate sent
	unreachable   int              // announced members that could not be reached
	outlasted     bool             // a neighbour has finished, and none has joined since
	stalled       bool             // the training script was stuck in a step at the last tick
	loggedMembers []consensus.Peer // the member list as of the last logged change

	trainerDone     bool      // the trainer waits for the final average
	final           []float32 // that average, while the peer is idle; nil in place
	stopReason      string    // set to end the run
	alreadyFinished bool      // the checkpoint met train.stop, so there is nothing new to save
	err             error
}

func newLoop(n *Node) *loop {
	l := &loop{
		Node: n, timer: time.NewTimer(0), tick: time.NewTicker(time.Second),
		saver: saver{saved: make(chan saveResult, 1)}, loggedMembers: n.members.List(),
		frameBytes: int64(n.wireFormat().EstimateSize()), evaluator: evaluator{scores: make(chan evaluation, 1)},
		fragmented: n.recipeOptions().Fragmented(), joined: make(chan func(), 1), results: n.worker.Results(),
	}
	if l.exchange = (wholeModels{l}); l.fragmented {
		l.exchange = fragments{l}
	}
	l.report = report.New(report.Config{
		Agent: n.config, Task: n.task, RunKeyID: n.runKeyID, MinMixed: n.recipeOptions().Least(),
		Members: n.members, Retention: n.retention, Contacts: n.mesh.Contacts, Unlinked: n.mesh.Unlinked,
		Stats: n.mesh.Stats, Command: n.options.Command,
		Now: n.now, Meter: n.meter, Say: n.options.Say, Fragments: l.fragmented, ModelBytes: 4 * int64(n.model.Params),
	})
	l.shutdown = shutdown.New(shutdown.Config{
		Stop: n.config.Train.Stop, Mesh: n.mesh, Retention: n.retention, Snapshots: l.joinSnapshots,
		Steps:  func() uint64 { return n.machine.Steps() }, // adopt replaces the machine
		Degree: func() int { return len(n.neighbours) },
	})
	return l
}

// Run trains until ctx is done, train.stop is met or training fails. It then notifies the neighbours, saves a
// checkpoint and closes the node. It may be called only once.
func (n *Node) Run(ctx context.Context) (Result, error) {
	if n.used.Swap(true) {
		return Result{}, errors.New("run node: it has already run or been closed: open a new one")
	}
	l := newLoop(n)
	defer l.timer.Stop()
	defer l.tick.Stop()
	go n.worker.Run()
	l.start(ctx)
	if n.board != nil {
		go n.updateDashboard()
	}
	for l.stopReason == "" {
		if l.trainerDone {
			l.dismissTrainer(ctx)
		} else {
			l.handleNext(ctx)
		}
	}
	return l.shutDown(ctx)
}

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
		l.updateReadiness()
		go func() { l.joined <- l.exchange.join(ctx) }()
		l.schedule()
		return
	}
	if l.checkAlreadyFinished(); l.stopReason == "" {
		l.startTraining()
	}
}

// onJoined opens the links and starts the machine.
func (l *loop) onJoined(prepare func()) {
	l.joining = false
	prepare()
	if len(l.members.List()) > 1 {
		l.onMembersChanged()
	}
	l.startTraining()
}

// trains reports whether the peer may begin another block.
func (l *loop) trains() bool { return l.stopReason == "" && !l.trainerDone }

// startTraining marks the peer ready and arms the timer.
func (l *loop) startTraining() {
	l.report.TrainingStarted(l.status())
	l.updateReadiness()
	l.schedule()
}

// handleNext waits for one input and handles it.
func (l *loop) handleNext(ctx context.Context) {
	l.waitWhilePaused(ctx)
	select {
	case <-ctx.Done():
		l.stopFor(interruption(ctx))
	case <-l.timer.C:
		l.onTimer()
	case o := <-l.worker.Outcomes():
		l.onOutcome(o)
	case r := <-l.results:
		l.onTrained(r)
	case ev := <-l.mesh.Events():
		l.onMeshEvent(ev)
	case s := <-l.evaluator.scores:
		l.onEvaluated(s)
	case a := <-l.joined:
		l.onJoined(a)
	case done := <-l.saved:
		l.onSaved(done)
	case <-l.tick.C:
		l.onTick()
	}
}

// step passes an event to the state machine and applies the resulting effects.
func (l *loop) step(ev consensus.Event) { l.stepAfter(ev, 0) }

// stepAfter is step for an event whose work on the parameters has already taken some time.
func (l *loop) stepAfter(ev consensus.Event, took consensus.Duration) {
	now := l.now()
	if l.options.Tape != nil {
		l.options.Tape(now, ev)
	}
	began := time.Now()
	adversary := l.adversary.Load() // a later one must not see ev, which Step may recycle
	effects := alter(adversary, ev, l.machine.Step(now, ev))
	took += consensus.Duration(time.Since(began))
	mixed := false
	for _, effect := range effects {
		l.apply(effect)
		l.observe(now, effect, took)
		_, mix := effect.(consensus.Mixed)
		mixed = mixed || mix
	}
	l.storeEstimate()
	if mixed {
		l.step(consensus.MixTook{Duration: took})
		return
	}
	l.schedule()
	l.checkStop()
	l.updateReadiness()
}

// apply executes an effect. During shutdown it starts no block and no checkpoint.
func (l *loop) apply(effect consensus.Effect) {
	switch e := effect.(type) {
	case consensus.Train:
		if l.trains() {
			l.beginBlock(e)
		}
	case consensus.Access:
		e.Anchoring = l.retention.Anchoring()
		l.access(e)
	case consensus.Fetched:
		l.onFetched(e)
	case consensus.CancelTrain:
		l.worker.Cancel(e.Block)
	case consensus.CutTrain:
		l.worker.Cut(e.Block)
	case consensus.Send:
		if estimate, ok := e.Message.(consensus.Estimate); ok {
			l.frameBytes = int64(l.wireFormat().SizeOf(estimate))
			if estimate.Last {
				l.shutdown.ExpectDelivery(e.To, estimate.Seq)
			}
		}
		l.mesh.Send(e.To, e.Message, e.Replace)
	case consensus.Save:
		if l.trains() && l.saveAllowed() {
			l.startSave()
		}
	case consensus.Expel:
		l.expel(e)
	case consensus.Diverged:
		l.retention.Diverged()
		l.onDiverged(e)
	case consensus.Mixed:
		l.retention.Mixed(l.shutdown.Linked(e.Used), l.machine.Params())
	case consensus.Published, consensus.Lost, consensus.Straggling,
		consensus.Leased, consensus.Pass, consensus.Ignored:
	default:
		panic(fmt.Sprintf("node: unknown effect %T", effect))
	}
}

// beginBlock submits a block, shortened to fit train.stop.steps.
func (l *loop) beginBlock(job consensus.Train) {
	if l.checkStop(); l.stopReason != "" {
		return
	}
	if limit := l.config.Train.Stop.Steps; limit > 0 {
		job.Steps = min(job.Steps, limit-int(l.machine.Steps()))
	}
	job.Anchoring = l.retention.Anchoring()
	l.job = job
	if l.external != nil {
		l.external.SetPosition(l.machine.Steps(), l.machine.Round(), l.scriptData(job.Share))
	}
	if l.sharedDue && !l.saving {
		l.startSave()
	}
	l.worker.Submit(job)
}

// schedule arms the timer for the machine's next wake-up or train.stop.time, whichever is earlier.
func (l *loop) schedule() {
	next := l.machine.Wake()
	if l.joining {
		next = consensus.Never
	}
	if end := l.config.Train.Stop.Time.Core(); end > 0 && l.stopReason == "" {
		next = min(next, consensus.Time(end))
	}
	if next == consensus.Never {
		l.timer.Stop()
		return
	}
	l.timer.Reset(max(0, time.Duration(next)-time.Since(l.origin)))
}

// onTimer wakes the machine, unless its deadline has moved since the timer was armed.
func (l *loop) onTimer() {
	if !l.joining && time.Since(l.origin) >= 0 && l.now() >= l.machine.Wake() {
		l.step(consensus.Wake{})
		return
	}
	l.schedule()
	l.checkStop()
}

// onTrained handles the result of a block.
func (l *loop) onTrained(r worker.Result) {
	if l.worker.Cancelled(r.Block) { // the result raced with the cancellation
		l.step(r.Trained)
		return
	}
	if r.Exit != nil {
		l.onExit(r.Exit)
		return
	}
	if r.Lost {
		l.onParametersLost()
		return
	}
	if l.trainerDone = r.Last; r.Last && r.Steps == 0 {
		return
	}
	if r.Err != nil {
		l.err = &divergenceError{step: l.machine.Steps() + uint64(r.Steps), cause: r.Err}
		l.stopReason = reasonDiverged
		return
	}
	l.counters.addBlock(r)
	l.report.Block(r)
	l.report.AddFingerprints(r.Batches, r.Split)
	if l.pacedByAuto() {
		l.report.CheckBursts(r)
	}
	loss := observe.Number(r.Loss)
	if r.NoLoss {
		loss = observe.Number(math.NaN())
	}
	l.meter.Emit(l.now(), observe.Step{
		Step: l.machine.Steps() + uint64(r.Steps), Steps: r.Steps, Loss: loss,
		Compute: observe.Number(r.Took().Seconds()),
	})
	r.Params = l.retention.Trained(l.job, r.Trained)
	l.step(r.Trained)
}

// pacedByAuto reports whether recipe auto chooses the blocks of a training script that has neighbours.
func (l *loop) pacedByAuto() bool {
	c := l.config.Train
	return l.external != nil && c.Recipe == "auto" && c.LocalSteps <= 1 && l.shutdown.Training() > 0
}

// storeEstimate makes the machine's estimate visible to other goroutines.
func (n *Node) storeEstimate() {
	n.estimate.Store(&Estimate{Round: n.machine.Round(), Steps: n.machine.Steps(), Params: n.machine.Params()})
}

// onDiverged resets the trainer after the machine has rolled back a diverged block, or ends the run if no retries are
// left.
func (l *loop) onDiverged(e consensus.Diverged) {
	what := e.What
	if e.At >= 0 {
		what += fmt.Sprintf(", in tensor %q", l.model.Name(e.At))
	}
	l.err = &divergenceError{step: e.Steps, cause: errors.New(what)}
	if e.Tries > 0 {
		if err := l.worker.Reset(); err == nil {
			l.options.Say("%v; nothing was published, rolling back (retries left: %d)", l.err, e.Tries)
			l.err = nil
			return
		}
	}
	l.stopReason = reasonDiverged
}

// onTick does the periodic work, once a second.
func (l *loop) onTick() {
	now := l.now()
	l.meter.Tick(now)
	sent, received := l.Traffic()
	l.meter.Traffic(uint64(sent), uint64(received))
	neighbours := len(l.mesh.Stats().Neighbours)
	silent := l.members.Silent()
	l.metrics.SetMembers(neighbours, map[string]int{"training": len(l.members.List()) - silent, "silent": silent})
	l.metrics.SetSpectralGap(l.spectralGap)
	l.metrics.SetOverloaded(l.counters.read().Overloaded())
	if l.members.Refresh(time.Now()) {
		l.onMembersChanged()
	}
	l.announce()
	l.shutdown.Expire()
	l.report.Tick(l.status())
	l.report.Flush(&l.scriptMetrics, l.machine.Steps())
	if l.external != nil {
		text := l.external.CheckStall(l.config.Worker.Timeout.Std())
		if text != "" {
			l.report.WarnLimited("W104", "trainer", text)
		} else if l.stalled {
			l.meter.Over("W104")
		}
		l.stalled = text != ""
	}
	if every := l.config.Train.EvalEvery.Core(); every > 0 && now >= l.evaluator.lastAt+consensus.Time(every) {
		l.evaluator.lastAt = now
		l.startEvaluation()
	}
}
