// Package virtual runs a plan in the simulator, with real training. It connects package sim to the task, the
// schedule, the metrics and the event logs. Start reading at [Virtual.Run].
package virtual

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/batches/summing"
	"github.com/starling-ml/starling/testnet/attack"
	"github.com/starling-ml/starling/testnet/plan"
	"github.com/starling-ml/starling/testnet/results"
	"github.com/starling-ml/starling/testnet/rundir"
	"github.com/starling-ml/starling/testnet/sim"
	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/train/data"
	"github.com/starling-ml/starling/train/task"
	"github.com/starling-ml/starling/train/tensor"
	"github.com/starling-ml/starling/wire"
)

// Virtual is the runtime with a simulated clock: the same plan gives the same bits every time.
type Virtual struct{}

const (
	// failureTimeout is the silence after which a peer counts as dead. It matches real links.
	failureTimeout = 5 * consensus.Second
	// checkpointInterval is the time between two checkpoints of a peer.
	checkpointInterval = consensus.Second
)

// Run implements testnet.Runtime.
func (Virtual) Run(ctx context.Context, p *plan.Plan) (result results.Result, err error) {
	r, err := newSimulation(ctx, p)
	if err != nil {
		return results.Result{}, err
	}
	defer func() {
		if closed := r.recorder.Close(cmp.Or(r.stoppedAt, r.network.Now()), err); err == nil {
			err = closed
		}
	}()
	r.cancelled = ctx.Err
	if err := r.loop(ctx); err != nil {
		return results.Result{}, err
	}
	if result, err = r.result(); err == nil {
		result.Final, err = r.finish()
	}
	return result, err
}

// simulation is the state of one run.
type simulation struct {
	plan      *plan.Plan
	task      *task.Task
	network   *sim.Network
	tally     *results.Tally
	recorder  *rundir.Recorder
	subsets   []data.Subset   // by vertex
	trainers  []train.Trainer // by vertex, on unpoisoned data
	attackers map[consensus.Peer]bool
	sharing   map[consensus.Peer]summing.Totals // since each peer's start, as far as the tally has them
	readings  []results.Reading
	reached   *float64       // when the target was met
	stoppedAt consensus.Time // when training stopped; 0 before
	failed    error          // the first error of an action
	// cancelled is checked at every event, because evaluations can be minutes apart.
	cancelled func() error

	probes   map[consensus.Peer]*rundir.Probe // nil until the monitor reads the peers
	nextPoll consensus.Time
	orders   int // taken so far
}

func newSimulation(ctx context.Context, p *plan.Plan) (*simulation, error) {
	if err := p.RefuseScript(plan.VirtualTime); err != nil {
		return nil, err
	}
	loaded, err := task.Load(ctx, p.Task)
	if err != nil {
		return nil, err
	}
	p = new(*p)
	p.Options = consensus.Select(p.Options, loaded.Size())
	weighs := false
	if p.Train.WeighsPeers() {
		p.Options, weighs = p.Train.Weigh(p.Options)
	}
	r := &simulation{plan: p, task: loaded, tally: results.NewTally(len(p.Members))}
	r.sharing = map[consensus.Peer]summing.Totals{}
	r.attackers = map[consensus.Peer]bool{}
	for i, attacks := range p.Attackers() {
		r.attackers[consensus.Peer(p.Members[i].Name)] = attacks
	}
	layout := tensor.NewLayout(tensor.Float32Specs(loaded.Tensors()))
	config := sim.Config{
		Graph: p.Graph, Params: loaded.Initial(p.Seed), Seed: p.Seed,
		Options:    p.Options,
		Pool:       consensus.Pool{Samples: loaded.Train().Len(), Batch: loaded.Spec.Batch},
		FrameBytes: wire.Format{Params: loaded.Size()}.EstimateSize(),
		MixCost:    p.MixCost, Silence: failureTimeout, SaveEvery: checkpointInterval, Observe: r.observe,
		Keep: p.Checkpoints(), Tensors: layout.Averaged(), Body: layout.Body(), Clock: p.Clocked(),
	}
	if config.Peers, err = r.peers(); err != nil {
		return nil, err
	}
	if weighs {
		config.Samples = consensus.Samples{}
		for i, peer := range config.Peers {
			config.Samples[peer.Name] = p.Train.Balance.Weight(r.subsets[i].Len())
		}
	}
	if r.network, err = sim.New(config); err != nil {
		return nil, err
	}
	if r.recorder, err = rundir.NewRecorder(p, config.FrameBytes); err != nil {
		return nil, err
	}
	for _, a := range p.Actions {
		r.network.At(consensus.Time(a.At), func() { r.apply(a) })
	}
	return r, nil
}

// peers builds the simulator's peers with their data and trainers.
func (r *simulation) peers() ([]sim.Peer, error) {
	parts := make([]data.Partition, len(r.plan.Members))
	for i, m := range r.plan.Members {
		parts[i] = m.Data
	}
	var err error
	if r.subsets, err = r.splitData(parts); err != nil {
		return nil, err
	}
	return r.plan.Simulated(func(vertex int) (train.Trainer, error) {
		trainer, err := r.task.Trainer(r.subsets[vertex], r.plan.Seed, r.plan.Members[vertex].Name)
		r.trainers = append(r.trainers, trainer)
		return trainer, err
	})
}

// splitData partitions the training data. With pooled data, every peer gets all of it.
func (r *simulation) splitData(parts []data.Partition) ([]data.Subset, error) {
	if !r.plan.Options.Pooled() {
		return r.task.Split(parts, r.plan.Seed)
	}
	pool, err := r.task.Pool(r.plan.Seed)
	return slices.Repeat([]data.Subset{pool}, len(parts)), err
}

func (r *simulation) observe(
	at consensus.Time, self consensus.Peer, ev consensus.Event, effects []consensus.Effect,
) {
	if r.stoppedAt > 0 { // real runtimes have no ending, so measurements and logs leave it out
		if r.cancelled() != nil {
			r.network.Stop()
		}
		return
	}
	r.tally.Observe(at, self, ev, effects)
	if _, trained := ev.(consensus.Trained); trained && r.plan.Options.Batches.MayShare() {
		r.countSharing(self)
	}
	r.recorder.Observe(at, self, ev, effects)
	if r.probes != nil {
		r.probe(self).Observe(at, ev, effects)
	}
	if r.reachedSteps(self) || r.cancelled() != nil {
		r.network.Stop()
	}
}

// countSharing adds to the tally what a peer has shared since its previous block.
func (r *simulation) countSharing(self consensus.Peer) {
	totals := r.network.Sharing(self)
	r.tally.Add(self, results.Sums{Sharing: totals.Since(r.sharing[self])})
	r.sharing[self] = totals
}

// reachedSteps reports whether the run has met its step limit with the last event of a peer.
func (r *simulation) reachedSteps(self consensus.Peer) bool {
	limit := r.plan.Stop.Steps
	if r.plan.Clocked() {
		return limit > 0 && r.network.Machine(self).Position() >= float64(limit)
	}
	if r.plan.Coded() {
		return limit > 0 && r.network.Machine(self).Steps() >= limit
	}
	return limit > 0 && r.tally.MostSteps() >= limit
}

// apply logs and applies a scheduled action.
func (r *simulation) apply(a plan.Action) {
	if r.stoppedAt > 0 {
		return
	}
	name := consensus.Peer(r.plan.Members[a.Peer].Name)
	r.recorder.Journal.Perturb(r.network.Now(), a, consensus.Peer(r.plan.PeerName(a.Peer)))
	if m := r.plan.Monitor; m != nil {
		m.Applied(r.network.Now(), a)
	}
	if a.Do == plan.Kill {
		delete(r.probes, name)
	}
	if starts := a.Do == plan.Restart || a.Do == plan.Join; starts && r.network.Machine(name) == nil {
		delete(r.sharing, name)
	}
	if a.Do == plan.Attack {
		r.fail(r.setAttack(a, name))
		return
	}
	r.fail(r.plan.Perform(r.network, a))
}

// fail keeps the first error of an action or of the simulator.
func (r *simulation) fail(err error) {
	if r.failed == nil {
		r.failed = err
	}
}

// loop runs the network and evaluates the average model at fixed times.
func (r *simulation) loop(ctx context.Context) error {
	stop := r.plan.Stop
	if err := r.evaluate(); err != nil {
		return err
	}
	for at := time.Duration(0); at < stop.Time; {
		at = min(at+stop.EvalEvery(), stop.Time)
		r.advance(ctx, consensus.Time(at))
		r.fail(r.network.Err())
		if r.needsEvaluation() {
			if err := r.evaluate(); err != nil {
				return err
			}
		}
		switch {
		case r.cancelled() != nil:
			return r.cancelled()
		case r.failed != nil:
			return r.failed
		case stop.AtTarget && r.reached != nil:
			return nil
		case r.network.Now() < consensus.Time(at): // the step limit was reached
			return nil
		}
	}
	return nil
}

// needsEvaluation reports whether another evaluation would be used. One costs as much as many steps.
func (r *simulation) needsEvaluation() bool {
	return r.reached == nil || r.plan.Dir != "" || r.plan.Watch != nil || r.probes != nil
}

// evaluate scores the average of the honest peers' estimates.
func (r *simulation) evaluate() error {
	estimates := r.estimates()
	if len(estimates) == 0 {
		return nil // no honest peer is running
	}
	score, err := r.task.Evaluate(results.Average(estimates))
	if err != nil {
		return err
	}
	progress := results.MomentOf(r.network.Now(), r.task, score, r.tally)
	r.readings = append(r.readings, progress.Reading)
	if r.reached == nil {
		r.reached = r.plan.Stop.Reached(r.readings)
	}
	r.recorder.Journal.Eval(progress)
	if r.plan.Watch != nil {
		r.plan.Watch(progress)
	}
	if r.plan.Monitor != nil {
		r.plan.Monitor.Evaluated(progress)
	}
	return nil
}

// estimates returns the estimates of the running honest peers, in vertex order.
func (r *simulation) estimates() [][]float32 {
	var all [][]float32
	machines := r.network.Live()
	for i, name := range r.network.Running() {
		if !r.attackers[name] {
			all = append(all, machines[i].Params())
		}
	}
	return all
}

// honest returns the names of the running honest peers.
func (r *simulation) honest() []consensus.Peer {
	return slices.DeleteFunc(r.network.Running(), func(name consensus.Peer) bool { return r.attackers[name] })
}

func (r *simulation) result() (results.Result, error) {
	result := r.plan.Result()
	r.tally.Fill(&result, consensus.Duration(r.network.Now()), r.honest())
	result.SentBytes = r.network.SentBytes()
	result.TimeToTarget, result.Orders = r.reached, r.orders
	r.tally.FillIterations(&result)
	return result, results.Evaluate(&result, r.task, r.estimates())
}

// setAttack starts or ends a peer's attack, including any poisoning of its data.
func (r *simulation) setAttack(a plan.Action, name consensus.Peer) error {
	adversary, err := r.plan.Turn(r.network, a)
	if err != nil {
		return err
	}
	trainer := r.trainers[a.Peer]
	if s, ok := adversary.(attack.DataPoisoner); ok {
		if trainer, err = r.task.Trainer(s.Learns(r.subsets[a.Peer]), r.plan.Seed, string(name)); err != nil {
			return err
		}
	}
	r.network.Teach(name, trainer)
	return nil
}
