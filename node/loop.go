package node

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/node/internal/report"
	"github.com/starling-ml/starling/node/internal/shutdown"
	"github.com/starling-ml/starling/node/internal/worker"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/wire"
)

// ErrData is wrapped by the error of Open when the data set cannot be read.
var ErrData = errors.New("load the data")

// ErrDiverged is wrapped by the error of Run when a local step failed or produced a non-finite value.
var ErrDiverged = errors.New("training diverged")

// divergenceError wraps ErrDiverged with the step and the cause.
type divergenceError struct {
	step  uint64
	cause error
}

func (d *divergenceError) Error() string   { return fmt.Sprintf("step %d: %v", d.step, d.cause) }
func (d *divergenceError) Unwrap() []error { return []error{ErrDiverged, d.cause} }

// ErrKilled is a cancellation cause that makes Run simulate a crash: it notifies no neighbour and skips the final
// evaluation and checkpoint.
var ErrKilled = errors.New("killed")

// reasonKilled is the reason of such an end.
const reasonKilled = "killed"

// Result describes how a run ended.
type Result struct {
	Reason string // stopped, killed, time, steps, target, diverged, trainer done or trainer failed
	Round  uint64
	Steps  uint64
	Score  *train.Score // on the held-out samples; nil when it could not be measured
	Params []float32
	// Late is the time by which steps overran worker.compute.step, as a fraction of the scheduled time.
	Late float64
}

// loop is the state of a running node. Only the goroutine of Run uses it.
type loop struct {
	*Node
	report    *report.Reporter
	shutdown  *shutdown.Coordinator
	evaluator *evaluator
	saver

	timer  *time.Timer
	tick   *time.Ticker
	joined chan joinResult // nil unless this peer fetches the run's state

	job           consensus.Train  // the current block
	frameBytes    int64            // encoded size of the last estimate sent
	unreachable   int              // announced members that could not be reached
	loggedMembers []consensus.Peer // the member list as of the last logged change

	stopReason      string // set to end the run
	alreadyFinished bool   // the checkpoint met train.stop, so there is nothing new to save
	err             error
}

func newLoop(n *Node) *loop {
	l := &loop{
		Node: n, timer: time.NewTimer(0), tick: time.NewTicker(time.Second), evaluator: newEvaluator(n.task),
		saver: saver{saved: make(chan observe.Checkpoint, 1)}, loggedMembers: n.members.List(),
		frameBytes: int64(n.wireFormat().EstimateSize()),
	}
	l.report = report.New(report.Config{
		Agent: n.config, Task: n.task, RunKeyID: n.runKeyID, MinMixed: n.recipeOptions().Least(),
		Members: n.members, Retention: n.retention, Contacts: n.mesh.Contacts,
		Now: n.now, Meter: n.meter, Say: n.options.Say,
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
	l := newLoop(n)
	defer l.timer.Stop()
	defer l.tick.Stop()
	go n.worker.Run()
	go l.evaluator.run()
	l.start(ctx)
	for l.stopReason == "" {
		l.handleNext(ctx)
	}
	return l.shutDown(ctx)
}

// handleNext waits for one input and handles it.
func (l *loop) handleNext(ctx context.Context) {
	select {
	case <-ctx.Done():
		l.stopReason = "stopped"
		if errors.Is(context.Cause(ctx), ErrKilled) {
			l.stopReason = reasonKilled
		}
	case <-l.timer.C:
		l.onTimer()
	case r := <-l.worker.Results():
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
func (l *loop) step(ev consensus.Event) {
	now := l.now()
	if l.options.Tape != nil {
		l.options.Tape(now, ev)
	}
	began := time.Now()
	effects := l.alter(ev, l.machine.Step(now, ev))
	took := consensus.Duration(time.Since(began))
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
	if l.stopReason == "" {
		l.schedule()
		l.checkStop()
	}
}

// observe passes an effect to the event log, the counters, the console and Options.Watch.
func (l *loop) observe(now consensus.Time, effect consensus.Effect, took consensus.Duration) {
	body := observe.FromEffect(effect, took)
	if p, ok := body.(observe.Publish); ok {
		p.Bytes, p.Whole = l.frameBytes, int64(l.wireFormat().EstimateSize())
		body = p
	}
	if body != nil {
		l.meter.Emit(now, body)
	}
	l.counters.addEffect(effect)
	l.report.Effect(effect, took)
	if l.options.Watch != nil {
		l.options.Watch(now, effect, took)
	}
}

// apply executes an effect. During shutdown it starts no block and no checkpoint.
func (l *loop) apply(effect consensus.Effect) {
	switch e := effect.(type) {
	case consensus.Train:
		if l.stopReason == "" {
			l.beginBlock(e)
		}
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
		if l.stopReason == "" {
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
	l.job = job
	if l.external != nil {
		l.external.SetPosition(l.machine.Steps(), l.machine.Round(), l.scriptData(job.Share))
	}
	l.worker.Submit(job)
}

// schedule arms the timer for the machine's next wake-up or train.stop.time, whichever is earlier.
func (l *loop) schedule() {
	next := l.machine.Wake()
	if l.joining {
		next = consensus.Never
	}
	if end := l.config.Train.Stop.Time.Core(); end > 0 {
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
		l.stopReason, l.err = r.Exit.Reason, r.Exit.Err
		return
	}
	if r.Err != nil {
		l.err = &divergenceError{step: l.machine.Steps() + uint64(r.Steps), cause: r.Err}
		l.stopReason = "diverged"
		return
	}
	l.counters.addBlock(r)
	l.report.Block(r)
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

// onMeshEvent dispatches an event of the mesh.
func (l *loop) onMeshEvent(ev gossip.Event) {
	switch e := ev.(type) {
	case gossip.Up:
		l.onLinkUp(e)
	case gossip.Down:
		l.onLinkDown(e)
	case gossip.Inbound:
		l.metrics.CountExchange("received", "ok")
		l.step(l.shutdown.Receive(e))
	case gossip.Delivered:
		l.metrics.CountExchange("sent", "ok")
		l.step(consensus.Sent{To: e.To, Seq: e.Seq})
	case gossip.Undelivered:
		l.onUndelivered(e)
	case gossip.MembersChanged:
		l.unreachable = e.Unmet
		if l.members.Update(e, time.Now()) {
			l.onMembersChanged()
		}
	case gossip.Rejected:
		l.meter.Emit(l.now(), observe.FrameReject{
			Peer: string(e.Peer), Reason: string(e.Reason), Detail: e.Detail, Count: e.Count,
		})
		l.report.Rejected(e)
	case gossip.Heard:
		l.onSummary(e)
	case gossip.Wanted:
		e.Answer(l.joinSnapshots())
	case gossip.Served:
		l.report.Served(e)
	case gossip.SameKey:
		l.report.DuplicateIdentity(e)
	case nil: // closed
		l.stopReason = "stopped"
	default:
		panic(fmt.Sprintf("node: unknown event %T", ev))
	}
}

func (l *loop) onLinkUp(e gossip.Up) {
	l.members.SetName(e.Peer, e.Name)
	l.meter.Emit(l.now(), observe.Link{Up: true, Peer: string(e.Peer), Path: string(e.Path)})
	l.shutdown.Add(e.Peer)
	l.report.LinkUp(e)
	l.step(consensus.Joined{Peer: e.Peer})
}

func (l *loop) onLinkDown(e gossip.Down) {
	l.meter.Emit(l.now(), observe.Link{Peer: string(e.Peer), Reason: string(e.Reason)})
	if e.Reason != gossip.DownRewired {
		l.options.Say("left       %s: %s", l.members.Name(e.Peer), e.Reason)
	}
	// A neighbour that was banned, or moved by a change of the graph, has not finished.
	moved := e.Reason == gossip.DownRewired && l.members.Alive(e.Peer) && !l.members.HasLeft(e.Peer)
	l.shutdown.Remove(e.Peer, !moved && e.Reason != gossip.DownBanned && l.shutdown.NearEnd(e.Peer, l.now()))
	l.step(consensus.Left{Peer: e.Peer})
	if e.Reason == gossip.DownLeft && l.members.Leave(e.Peer, time.Now()) {
		l.onMembersChanged()
	}
}

// onSummary records a member's progress for the status page.
func (l *loop) onSummary(e gossip.Heard) {
	if !l.members.Alive(e.From) {
		return
	}
	l.meter.Note(string(e.From), func(row *observe.PeerState) {
		row.Step, row.StepTime = e.Summary.Steps, observe.Seconds(e.Summary.StepTime)
		if e.Summary.State == wire.Joining {
			row.Status = "joining"
		} else if row.Status != "straggling" {
			row.Status = "training"
		}
	})
}

func (l *loop) onUndelivered(e gossip.Undelivered) {
	outcome := "late"
	if e.Reason == gossip.Refused {
		outcome = "rejected"
	}
	l.metrics.CountExchange("sent", outcome)
	l.step(consensus.SendFailed{To: e.To, Seq: e.Seq})
}

// onMembersChanged rebuilds the graph and passes it to the machine.
func (l *loop) onMembersChanged() {
	for _, change := range l.members.Changes(l.loggedMembers) {
		l.meter.Emit(l.now(), change)
	}
	l.loggedMembers = l.members.List()
	r, err := l.rewire()
	if err != nil {
		if l.meter.Warn(l.now(), "W101", err.Error()) {
			l.options.Say("topology   %v; the old one stays", err)
		}
		return
	}
	l.meter.Over("W101")
	if l.joining {
		return
	}
	l.options.Say("members    %d, neighbours %d", len(r.Members), len(l.members.Neighbours(r.Graph)))
	l.step(r)
}

// storeEstimate makes the machine's estimate visible to other goroutines.
func (n *Node) storeEstimate() {
	n.estimate.Store(&Estimate{Round: n.machine.Round(), Steps: n.machine.Steps(), Params: n.machine.Params()})
}
