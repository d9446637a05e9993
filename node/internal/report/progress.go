package report

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/job"
	"github.com/starling-ml/starling/node/internal/worker"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/train"
)

// minInterval is the time between progress lines at the start of a run.
const minInterval = 5 * time.Second

// printInterval grows with the age of the run, to keep the log of a long run readable.
func printInterval(running time.Duration) time.Duration {
	return min(max(minInterval, running/20), time.Minute)
}

// progress holds the data of the progress lines.
type progress struct {
	interval
	lastMix  consensus.Mixed
	pass     consensus.Pass // zero unless the data are shared in shards
	lastEval time.Time      // when an evaluation was last printed

	ownSteps uint64 // since the agent started
	averaged bool   // with another peer, since the agent started
	isCommon bool   // the latest step had the script's own batch, which all peers have

	lossNotFinite bool // the warning about it is raised
}

// interval accumulates the work since the last progress line.
type interval struct {
	start     time.Time
	steps     int
	rounds    int
	loss      float64 // sum over steps
	lossSteps int     // steps for which the trainer reported one
	trained   time.Duration
	mixed     consensus.Duration
	waited    consensus.Duration
	waitedFor map[consensus.Peer]consensus.Duration
	partners  []consensus.Peer // trickle: neighbours with which a fragment was exchanged
}

// Block records a completed block.
func (r *Reporter) Block(done worker.Result) {
	r.trained += done.Took()
	r.steps += done.Steps
	r.ownSteps += uint64(done.Steps)
	r.isCommon = done.Step > 0
	if !done.NoLoss {
		r.loss += float64(done.Loss) * float64(done.Steps)
		r.lossSteps += done.Steps
	}
	switch {
	case done.LossNotFinite:
		r.lossNotFinite = true
		r.WarnLimited("W127", "trainer", "the script's loss is NaN or infinite; check its data, or lower its learning rate")
	case r.lossNotFinite && !done.NoLoss:
		r.lossNotFinite = false
		r.Meter.ClearWarning("W127")
	}
}

// Effect records an effect of the state machine and the time it took to compute.
func (r *Reporter) Effect(e consensus.Effect, took consensus.Duration) {
	switch e := e.(type) {
	case consensus.Pass:
		r.pass = e
	case consensus.Mixed:
		r.recordMix(e, took)
	case consensus.Ignored:
		r.ignored(e)
	case consensus.Averaging:
		r.Say("final      averaging the model with %s; Ctrl-C skips this", counted(e.Neighbours, "neighbour"))
	case consensus.Averaged:
		r.averaged = r.averaged || e.Finished > 0
		r.Say("final      %s", finalAverage(e))
	case consensus.Ended:
		if e.Unacknowledged > 0 {
			r.Say("leaving    %s did not acknowledge the handover", counted(e.Unacknowledged, "neighbour"))
		}
	}
}

// finalAverage says whose models are in the final average.
func finalAverage(e consensus.Averaged) string {
	text := "averaged the model with " + counted(e.Finished, "finished neighbour")
	if e.Finished == 0 {
		text = "no neighbour has finished, so there is no final average"
	}
	if e.Training > 0 {
		text += fmt.Sprintf("; training continues on %s", counted(e.Training, "neighbour"))
	}
	return text
}

func (r *Reporter) recordMix(mix consensus.Mixed, took consensus.Duration) {
	r.averaged = r.averaged || len(mix.Used) > 0
	r.rounds++
	r.mixed += took
	r.waited += mix.Waited
	if mix.WaitedFor != "" {
		if r.waitedFor == nil {
			r.waitedFor = map[consensus.Peer]consensus.Duration{}
		}
		r.waitedFor[mix.WaitedFor] += mix.Waited
	}
	for _, s := range mix.Used {
		if r.Options.Fragmented() && !slices.Contains(r.partners, s.Peer) {
			r.partners = append(r.partners, s.Peer)
		}
	}
	mix.Used, mix.Missing = slices.Clone(mix.Used), slices.Clone(mix.Missing) // the machine reuses the slices
	r.lastMix = mix
}

// printProgress prints a progress line if one is due.
func (r *Reporter) printProgress(s Status) {
	elapsed := time.Since(r.start)
	coded := r.Options.Coded() && r.rounds > 0 // a straggler may finish no block
	if elapsed < printInterval(time.Duration(r.Now())) || r.steps == 0 && !coded {
		return
	}
	loss := fmt.Sprintf("loss %.4f   ", r.loss/float64(r.lossSteps))
	if r.lossSteps == 0 {
		loss = ""
	}
	used, all, age := len(r.lastMix.Used), len(r.lastMix.Used)+len(r.lastMix.Missing), oldest(r.lastMix)
	if r.Options.Fragmented() {
		used, all, age = len(r.partners), max(len(r.partners), s.Links), ""
	}
	if p := s.Progress; p != nil {
		company := partners(used, all, s.Links)
		switch last := r.usage.last(); {
		case last.Solo != "":
			company = trainingAlone
		case last.Loads:
			company = "catching up"
		case last.Bits > 0 && used > 0:
			company = "sharing batches with " + counted(used, "neighbour")
		}
		r.Say("%s   %s%s%s%s", p.Position(), loss, company, p.Pace(), r.slowest()+r.shards())
	} else if coded {
		r.Say("step %-6d  %s%s", s.Steps, loss, r.codedRounds(elapsed, used, all))
	} else {
		r.Say("step %-6d  %s%s   %s%s%s", s.Steps, loss, r.stepTime(elapsed), partners(used, all, s.Links), age,
			r.slowest()+r.shards())
	}
	r.interval = interval{start: r.start.Add(elapsed)}
}

// codedRounds describes the rounds of recipe coded. It names no neighbour, because a round waits for the last result
// that it needs, which is never a straggler's.
func (r *interval) codedRounds(elapsed time.Duration, used, all int) string {
	text := fmt.Sprintf("%.1f ms a round   ", 1000*elapsed.Seconds()/float64(r.rounds))
	if all == 0 {
		return text + "training alone"
	}
	text += fmt.Sprintf("decoding from %d of %s", used, counted(all, "neighbour"))
	if r.steps == 0 {
		text += "   rounds close before this peer finishes a partition"
	}
	return text
}

const trainingAlone = "training alone"

// partners says how many of all neighbours the last mix used.
func partners(used, all, links int) string {
	switch {
	case all == 0 && links == 0:
		return trainingAlone
	case used == 0:
		return "no neighbour's model has arrived"
	case used == all:
		return "averaging with " + counted(all, "neighbour")
	}
	return fmt.Sprintf("averaging with %d of %d neighbours", used, all)
}

// Progress converts the state of the run's clock for display.
func Progress(s job.Status) observe.Progress {
	p := observe.Progress{
		Step: uint64(s.Position), Total: s.Total, Remaining: observe.Seconds(s.Remaining),
		Speedup: observe.Number(s.Speedup), Gain: observe.Number(s.Gain),
		CombinedSpeed: observe.Number(s.Peers), Interval: observe.Number(s.Interval),
	}
	if s.Done() {
		p.Step, p.Remaining = s.Total, 0
	}
	return p
}

// shards formats the progress of all peers through the pooled data.
func (r *Reporter) shards() string {
	if r.pass.Of == 0 {
		return ""
	}
	return fmt.Sprintf("   pass %d, %d of %d shards", r.pass.Number, r.pass.Done, r.pass.Of)
}

// stepTime formats the mean duration of a step and its parts.
func (r *interval) stepTime(elapsed time.Duration) string {
	unit, digits := time.Millisecond, 1
	if elapsed < time.Duration(r.steps)*time.Millisecond {
		unit, digits = time.Microsecond, 0
	}
	perStep := func(d time.Duration) string {
		return strconv.FormatFloat(float64(d)/float64(unit)/float64(r.steps), 'f', digits, 64)
	}
	return fmt.Sprintf("%s %s (compute %s, mix %s, wait %s)", perStep(elapsed), unit.String()[1:], perStep(r.trained),
		perStep(time.Duration(r.mixed)), perStep(time.Duration(r.waited)))
}

// oldest formats the age of the oldest estimate in a mix. It uses time because the round numbers of asynchronous peers
// are not comparable.
func oldest(m consensus.Mixed) string {
	if len(m.Used) == 0 {
		return ""
	}
	var worst consensus.Duration
	for _, s := range m.Used {
		worst = max(worst, s.Age)
	}
	return fmt.Sprintf(" (models up to %s old)", time.Duration(worst).Round(time.Millisecond))
}

// slowest names the neighbour waited for longest, if that took a noticeable time and a tenth of all waiting.
func (r *Reporter) slowest() string {
	var who consensus.Peer
	for peer, d := range r.waitedFor {
		if d > r.waitedFor[who] || d == r.waitedFor[who] && peer < who {
			who = peer
		}
	}
	waited := time.Duration(r.waitedFor[who]).Round(time.Second / 10)
	if waited == 0 || 10*r.waitedFor[who] < r.waited {
		return ""
	}
	return fmt.Sprintf("   waited %.1f s for %s", waited.Seconds(), r.Members.Name(who))
}

// Evaluation prints a score. In long runs it prints at most one per interval, and reports whether it did.
func (r *Reporter) Evaluation(step uint64, s train.Score) bool {
	if every := printInterval(time.Duration(r.Now())); every > minInterval && time.Since(r.lastEval) < every {
		return false
	}
	r.lastEval = time.Now()
	at := fmt.Sprintf("step %d", step)
	if r.Agent != nil && r.Agent.Train.Clocked() {
		at = "local " + at // the progress lines count the run's steps
	}
	if r.Task.Classes() == nil {
		r.Say("eval       %s  loss %.4f  rmse %s", at, s.Loss, observe.Figure(s.RMSE, 4))
		return true
	}
	class, recall := s.Worst()
	r.Say("eval       %s  accuracy %.3f  loss %.4f  lowest recall %.2f (class %s)",
		at, s.Accuracy, s.Loss, recall, r.Task.Classes()[class])
	return true
}

// Scores prints the held-out scores of all sites, if there are any.
func (r *Reporter) Scores(s *observe.Scores) {
	if s != nil {
		for _, line := range s.Lines() {
			r.Say("%s", line)
		}
	}
}
