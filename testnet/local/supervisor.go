package local

import (
	"context"
	"slices"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/node"
	"github.com/starling-ml/starling/testnet"
	"github.com/starling-ml/starling/testnet/results"
	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/train/task"
)

// supervisor applies the schedule to a network, polls its peers and evaluates their average model. It is not safe for
// concurrent use.
type supervisor struct {
	deployment *deployment
	network    network
	task       *task.Task
	journal    *testnet.Journal
	last       []*node.Standing // by vertex; nil if not running
	past       []node.Standing  // by vertex: counters of earlier incarnations
	attackers  []bool           // by vertex
	readings   []testnet.Reading
	usage      *usageLog
	orders     int // taken so far
	schedule   *schedule
	final      *results.Final // see Plan.Finishes

	logged map[string]bool // the names of a script's figures
	models [][]float32     // of the honest scripts at the end

	evaluations chan evaluation
	evaluating  bool
	nextEval    time.Time // earliest start of the next evaluation
	polledAt    consensus.Time
}

// evaluation is the score of the average model at one time.
type evaluation struct {
	at       consensus.Time
	counters *testnet.Tally
	score    train.Score
	took     time.Duration
	err      error
}

// evalCPUShare is the fraction of one CPU that evaluations may use. The peers need the rest.
const evalCPUShare = 0.05

func newSupervisor(d *deployment, net network) (*supervisor, error) {
	s := &supervisor{
		deployment: d, network: net, task: d.task, evaluations: make(chan evaluation, 1),
		last: make([]*node.Standing, len(d.ids)), past: make([]node.Standing, len(d.ids)),
		attackers: d.plan.Attackers(), usage: newUsageLog(len(d.ids), d.plan.Stop.Time), logged: map[string]bool{},
	}
	var err error
	s.journal, err = testnet.OpenJournal(d.plan, d.start)
	return s, err
}

// now returns the time on the run's clock.
func (s *supervisor) now() consensus.Time {
	return consensus.Time(max(0, time.Since(s.deployment.start)))
}

// loop runs until a stop condition is met or a peer fails unexpectedly.
func (s *supervisor) loop(ctx context.Context) error {
	plan := s.deployment.plan
	end := time.NewTimer(time.Until(s.deployment.start.Add(plan.Stop.Time)))
	defer end.Stop()
	every := plan.Stop.EvalEvery()
	if plan.Script != nil { // a script may end long before the time limit
		every = min(max(every, time.Second/20), time.Second)
	}
	tick := time.NewTicker(every)
	defer tick.Stop()
	s.schedule = newSchedule(plan.Actions, s.deployment.start)
	defer s.schedule.timer.Stop()
	var polls <-chan time.Time // nil without a monitor
	if plan.Monitor != nil {
		ticker := time.NewTicker(plan.Monitor.Interval())
		defer ticker.Stop()
		polls = ticker.C
	}
	s.startEvaluation(ctx)
	for !s.shouldStop() {
		var err error
		select {
		case <-ctx.Done():
			return ctx.Err()
		case err = <-s.network.failed():
		case a := <-plan.Orders:
			s.orders++
			err = s.act(ctx, a)
		case <-polls:
			s.pollMonitor(ctx)
		case <-s.schedule.timer.C:
			for _, a := range s.schedule.due() {
				if err == nil {
					err = s.act(ctx, a)
				}
			}
		case v := <-s.evaluations:
			err = s.record(v)
		case <-tick.C:
			s.startEvaluation(ctx)
		case <-end.C:
			return s.finish(ctx)
		}
		if err != nil {
			return err
		}
	}
	return s.finish(ctx)
}

// pollMonitor offers the monitor the peers' rows and estimates.
func (s *supervisor) pollMonitor(ctx context.Context) {
	s.deployment.plan.Monitor.Poll(ctx, s.now(), func(estimates bool) []testnet.PeerSample {
		samples := make([]testnet.PeerSample, len(s.last))
		for v, row := range s.network.rows(ctx) {
			if samples[v].Row.Peer = string(s.deployment.ids[v]); row != nil {
				samples[v].Row = *row
			}
		}
		if estimates {
			for v, status := range s.network.statuses(ctx) {
				if status != nil {
					samples[v].Params = status.Params
				}
			}
		}
		return samples
	})
}

// shouldStop reports whether the step limit, or a target that ends the run, has been reached, or
// whether the scripts have ended.
func (s *supervisor) shouldStop() bool {
	stop := s.deployment.plan.Stop
	if stop.AtTarget && stop.Reached(s.readings) != nil || s.scriptsFinished() {
		return true
	}
	if net, ok := s.network.(finisher); ok && net.hasEnded() {
		return true
	}
	limit := stop.Steps
	if limit == 0 {
		return false
	}
	for v := range s.last {
		total := s.total(v)
		if s.deployment.plan.Coded() {
			total.Trained = total.Steps
		}
		if total.Trained >= limit || total.Position >= float64(limit) {
			return true
		}
	}
	return false
}

// startEvaluation polls the peers and scores their average in the background, unless that would exceed evalCPUShare.
func (s *supervisor) startEvaluation(ctx context.Context) {
	if s.task == nil {
		s.recordFigures(ctx)
		return
	}
	if s.evaluating || time.Now().Before(s.nextEval) {
		return
	}
	s.poll(ctx)
	estimates := s.estimates()
	if len(estimates) == 0 {
		return // no honest peer is running
	}
	s.evaluating = true
	v := evaluation{at: s.polledAt, counters: s.counters()}
	mean := testnet.Average(estimates)
	go func() {
		began := time.Now()
		v.score, v.err = s.task.Evaluate(mean)
		v.took = time.Since(began)
		s.evaluations <- v
	}()
}

// poll updates the peers' statuses and resource usage.
func (s *supervisor) poll(ctx context.Context) {
	s.last = s.network.statuses(ctx)
	s.polledAt = s.now()
	if m, ok := s.network.(meter); ok {
		s.usage.record(time.Duration(s.polledAt), m.usages())
	}
}

// record logs a finished evaluation.
func (s *supervisor) record(v evaluation) error {
	s.evaluating = false
	s.nextEval = time.Now().Add(time.Duration(float64(v.took) * (1/evalCPUShare - 1)))
	if v.err != nil {
		return v.err
	}
	progress := testnet.MomentOf(v.at, s.task, v.score, v.counters)
	s.readings = append(s.readings, progress.Reading)
	s.journal.Eval(progress)
	if watch := s.deployment.plan.Watch; watch != nil {
		watch(progress)
	}
	if m := s.deployment.plan.Monitor; m != nil {
		m.Evaluated(progress)
	}
	return nil
}

// finish waits for any running evaluation and makes a final one.
func (s *supervisor) finish(ctx context.Context) error {
	if s.task == nil {
		return s.finishScripts(ctx)
	}
	if s.evaluating {
		if err := s.record(<-s.evaluations); err != nil {
			return err
		}
	}
	s.nextEval = time.Time{}
	if s.startEvaluation(ctx); s.evaluating {
		return s.record(<-s.evaluations)
	}
	return nil
}

// act applies an action. It keeps the counters of a peer that the action stops.
func (s *supervisor) act(ctx context.Context, a testnet.Action) error {
	v := a.Peer
	s.journal.Perturb(s.now(), a, s.deployment.ids[v])
	if m := s.deployment.plan.Monitor; m != nil {
		m.Applied(s.now(), a)
	}
	if a.Do == testnet.Kill || a.Do == testnet.Leave {
		s.poll(ctx)
		s.past[v], s.last[v] = s.total(v), nil
		s.usage.reset(v)
	}
	return s.network.act(ctx, a)
}

// total returns a peer's counters summed over its incarnations.
func (s *supervisor) total(vertex int) node.Standing {
	sum := s.past[vertex]
	if status := s.last[vertex]; status != nil {
		sum.Estimate, sum.Influence = status.Estimate, status.Influence
		sum.Suspects = slices.Concat(sum.Suspects, status.Suspects)
		sum.Trained += status.Trained
		sum.Lost += status.Lost
		sum.Rounds += status.Rounds
		sum.Passes = max(sum.Passes, status.Passes)
		sum.Waited += status.Waited
		sum.Asked += status.Asked
		sum.Late += status.Late
		sum.Sent += status.Sent
		sum.Sharing = sum.Sharing.Plus(status.Sharing)
	}
	return sum
}

// counters returns the counters of all peers so far.
func (s *supervisor) counters() *testnet.Tally {
	t := testnet.NewTally(len(s.deployment.ids))
	for v, id := range s.deployment.ids {
		status := s.total(v)
		t.Add(id, testnet.Sums{
			Steps: status.Trained, Lost: status.Lost, Rounds: status.Rounds, Passes: status.Passes,
			Waited: consensus.Duration(status.Waited), Influence: status.Influence, Suspects: status.Suspects,
			Sharing: status.Sharing,
		})
	}
	return t
}

// estimates returns the estimates of the running honest peers, in vertex order.
func (s *supervisor) estimates() [][]float32 {
	var all [][]float32
	for v, status := range s.last {
		if status != nil && !s.attackers[v] {
			all = append(all, status.Params)
		}
	}
	return all
}

// result assembles the run's measurements.
func (s *supervisor) result() (testnet.Result, error) {
	result := s.deployment.plan.Result()
	var live []consensus.Peer
	for v, id := range s.deployment.ids {
		if s.last[v] != nil && !s.attackers[v] {
			live = append(live, id)
		}
		total := s.total(v)
		result.SentBytes += total.Sent
		result.Overloaded = result.Overloaded || total.Overloaded()
	}
	if s.task == nil {
		results.EvaluateScript(&result, s.figures(), s.models)
		result.Script.Diverged = s.network.(scripted).diverged()
	}
	s.counters().Fill(&result, consensus.Duration(s.polledAt), live)
	result.Usage, result.Orders = s.usage.result(), s.orders
	result.Final = s.final
	result.TimeToTarget = s.deployment.plan.Stop.Reached(s.readings)
	if s.task == nil {
		return result, nil
	}
	return result, results.Evaluate(&result, s.task, s.estimates())
}
