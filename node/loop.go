package node

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/lifecycle"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/node/internal/report"
	"github.com/starling-ml/starling/node/internal/worker"
	"github.com/starling-ml/starling/observe"
)

// loop is the state of a running node. Only the goroutine of Run uses it.
type loop struct {
	*Node
	report    *report.Reporter
	evaluator evaluator
	saver
	keeper

	ctx       context.Context // of Run
	interrupt <-chan struct{} // ctx.Done, until the loop has seen it
	timer     *time.Timer
	tick      *time.Ticker
	fetched   chan fetchResult
	results   <-chan worker.Result // nil once the worker has stopped

	overlapped   <-chan consensus.Accessed // for the last Access with Overlaps
	overlapTasks []protocol.Task           // of that Access

	finalBuffers *worker.Download // nil unless the machine waits for BuffersFetched
	buffersMoved atomic.Bool      // a download has set it since the last tick

	frameBytes    int64            // encoded size of the last estimate sent
	unreachable   int              // announced members that could not be reached
	stepped       bool             // a block has been completed since the start
	expectsLink   bool             // the peer has found a run to join, and has not begun a block since
	stalled       bool             // the training script was stuck in a step at the last tick
	rewireDue     bool             // the members have changed during a final average
	loggedMembers []consensus.Peer // the member list as of the last logged change

	trainerDone     bool   // the trainer waits for the final model
	finishDue       bool   // the run's clock has reached the script's total, and the final average has not begun
	stopReason      string // set to end the run
	alreadyFinished bool   // the checkpoint met train.stop, so there is nothing new to save
	result          Result // begun when the worker stops
	releaseBuffers  func() // of worker.External.EndOffers, or nil
	err             error
}

func newLoop(ctx context.Context, n *Node) *loop {
	l := &loop{
		Node: n, ctx: ctx, interrupt: ctx.Done(), timer: time.NewTimer(0), tick: time.NewTicker(time.Second),
		saver: saver{saved: make(chan saveResult, 1)}, loggedMembers: n.members.List(),
		frameBytes: int64(n.wireFormat().EstimateSize()), evaluator: evaluator{scores: make(chan evaluation, 1)},
		fetched: make(chan fetchResult, 1), results: n.worker.Results(),
	}
	l.report = report.New(report.Config{
		Agent: n.config, Task: n.task, Doubts: n.doubts, RunKeyID: n.runKeyID, Options: n.recipeOptions(),
		Members: n.members, Contacts: n.mesh.Contacts, Unlinked: n.mesh.Unlinked,
		Stats: n.mesh.Stats, Command: n.options.Command,
		Now: n.now, Meter: n.meter, Say: n.options.Say, ModelBytes: 4 * int64(n.model.Params),
		AwaitsFounder: n.founding() == protocol.AwaitsFounder,
	})
	return l
}

// Run trains until ctx is done, train.stop is met or training fails. It then notifies the neighbours, saves a
// checkpoint and closes the node. It may be called only once.
func (n *Node) Run(ctx context.Context) (Result, error) {
	if n.used.Swap(true) {
		return Result{}, errors.New("run node: it has already run or been closed: open a new one")
	}
	l := newLoop(ctx, n)
	defer l.timer.Stop()
	defer l.tick.Stop()
	if n.model.InPlace {
		n.external.SetAlloc(n.mesh.Buffer)
	}
	if n.external != nil {
		n.external.Resume(n.machine.ModelPosition())
	}
	if n.local != nil && n.hub != nil {
		n.local.ShareBatches(n.hub.Attach(), uint64(n.machine.ModelPosition()))
	}
	go n.worker.Run()
	l.start()
	if n.board != nil {
		go n.updateDashboard()
	}
	for {
		switch phase := n.machine.Phase(); {
		case l.finishDue:
			l.finishJob()
		case l.rewireDue && !l.machine.NeedsLinks():
			l.onMembersChanged()
		case phase == lifecycle.Finishing && l.stopReason != reasonKilled:
			l.handleNext()
		case l.stopReason != "" && l.results != nil:
			l.stopTraining()
		case l.stopReason != "":
			return l.shutDown()
		case phase == lifecycle.Ended && l.trainerDone:
			l.dismissTrainer()
		default:
			l.handleNext()
		}
	}
}

// start logs the start of the run and arms the timer for the machine's first Wake.
func (l *loop) start() {
	c := l.config
	l.meter.Emit(l.now(), observe.RunStart{
		ConfigHash: l.options.ConfigHash, Version: l.options.Version, Seed: c.Train.Seed,
		Recipe: string(c.Train.Recipe), Topology: string(c.Topology.Graph), Host: c.Name,
		Steps: l.machine.Steps(),
	})
	l.report.Start(l.ID(), l.Addrs(), l.HTTP(), l.model)
	if l.machine.AwaitsState() {
		l.updateReadiness()
		l.schedule()
	} else if l.checkAlreadyFinished(); l.stopReason == "" {
		l.startTraining()
	}
}

// trains reports whether the peer may begin another block.
func (l *loop) trains() bool { return l.stopReason == "" && !l.trainerDone }

// idle reports whether the peer has dismissed its trainer, and waits for the script to exit or attach again.
func (l *loop) idle() bool { return l.machine.Phase() == lifecycle.Ended && l.trains() }

// handleNext waits for one input and handles it.
func (l *loop) handleNext() {
	l.waitWhilePaused(l.ctx)
	select {
	case <-l.interrupt:
		l.interrupt = nil
		l.abort(interruption(l.ctx))
	case <-l.timer.C:
		l.onTimer()
	case o := <-l.worker.Outcomes():
		l.onOutcome(o)
	case done := <-l.overlapped:
		l.onOverlapped(done)
	case r := <-l.results:
		l.onTrained(r)
	case ev := <-l.mesh.Events():
		l.onMeshEvent(ev)
	case s := <-l.evaluator.scores:
		l.onEvaluated(s)
	case r := <-l.fetched:
		l.onFetchResult(r)
	case <-l.finalBuffers.Done():
		l.onFinalBuffers()
	case done := <-l.saved:
		l.onSaved(done)
		l.startKeep()
	case <-l.tick.C:
		alignTicks(l.tick)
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
	if l.external != nil { // before an effect lets the worker save the model
		l.external.SetClock(l.machine.Position(), l.machine.ModelPosition())
	}
	l.updateSums()
	mixed := false
	for _, effect := range effects {
		l.apply(effect)
		l.observe(now, effect, took)
		mixed = mixed || mixesParameters(effect)
	}
	l.storeEstimate()
	if mixed {
		l.step(consensus.MixTook{Duration: took})
		return
	}
	l.schedule()
	l.updateReadiness()
}

// mixesParameters reports whether an effect is a mix that has worked on the parameters. The time of an empty mix is
// mostly noise, for which recipe auto would lengthen its blocks.
func mixesParameters(effect consensus.Effect) bool {
	mix, ok := effect.(consensus.Mixed)
	return ok && (len(mix.Used) > 0 || mix.Passes > 0)
}

// schedule arms the timer for the machine's next wake-up.
func (l *loop) schedule() {
	next := l.machine.Wake()
	if next == consensus.Never {
		l.timer.Stop()
		return
	}
	l.timer.Reset(max(0, time.Duration(next)-time.Since(l.origin)))
}

// onTimer wakes the machine, unless its deadline has moved since the timer was armed.
func (l *loop) onTimer() {
	if time.Since(l.origin) >= 0 && l.now() >= l.machine.Wake() {
		l.step(consensus.Wake{})
	} else {
		l.schedule()
	}
}

// storeEstimate makes the machine's estimate visible to other goroutines.
func (n *Node) storeEstimate() {
	m := n.machine
	n.estimate.Store(&Estimate{Round: m.Round(), Steps: m.Steps(), Params: m.Params(), Position: m.Position()})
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
	l.noteBuffersMoved()
	l.linkSpeaker()
	l.watchSpeaker()
	l.announce()
	l.report.Tick(l.status())
	l.report.Awaiting(l.ID(), l.machine.Awaited())
	l.report.Flush(&l.scriptMetrics, l.machine.Steps())
	if job, ok := l.machine.Job(); ok && l.trains() && l.stepped {
		l.report.AdviseOnGain(job)
	}
	if l.external != nil {
		if l.hub.AwaitsPeers() {
			l.external.ExcuseStep()
		}
		text := l.external.CheckStall(l.config.Worker.Timeout.Std())
		if text != "" {
			l.report.WarnLimited("W104", "trainer", text)
		} else if l.stalled {
			l.meter.ClearWarning("W104")
		}
		l.stalled = text != ""
	}
	if l.evaluator.printDue {
		l.evaluator.printDue = false
		if scores := l.Scores(); scores != nil && len(scores.Sites) > 1 {
			l.report.Scores(scores)
		}
	}
	if every := l.config.Train.EvalEvery.Core(); every > 0 && now >= l.evaluator.lastAt+consensus.Time(every) {
		l.evaluator.lastAt = now
		l.startEvaluation()
	}
}
