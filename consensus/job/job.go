// Package job makes a run one job: its peers share a clock that counts the steps of the script as written, and each
// multiplies its learning rate by the gain with which it advances that clock. The sum of the learning rates is then
// that of a lone run, and is reached in fewer steps.
//
// A [Job] is one peer's part. It is a pure function of its inputs, and package lifecycle drives it. Read clock.go
// first, then belief.go for the bound on false reports, gain.go and limits.go.
package job

import (
	"cmp"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// Config configures a Job.
type Config struct {
	// Limit ends the run at this position, unless the trainer's total is lower. 0 means no limit.
	Limit uint64
	// Deadline is the time at which the peer stops, or 0. The clock skips steps if it would not reach the total by then.
	Deadline protocol.Time
	// Gains says that the recipe advances the model at the pace of the fastest peer, which the gain needs.
	Gains bool
	// Placed says that the recipe carries the position with the model. The driver adds Worth to it for each block, and
	// passes it to Place.
	Placed bool
	// Fragmented says that the recipe exchanges fragments in pairs.
	Fragmented bool
	// Attackers is the number of neighbours that a robust rule tolerates.
	Attackers int
	// Founder says that the peer starts together with all others, so that none can be ahead of it.
	Founder bool
	// Sample holds the parameters whose updates are compared; see SampleOf.
	Sample []vec.Range
	// RoundSteps, unless 0, is the number of steps that the recipe makes every block count for, however short it is.
	RoundSteps int
	// Samples holds the weights of Self and its neighbours, or is nil.
	Samples protocol.Samples
	Self    protocol.Peer
}

// Job is one peer's view of the run. It is not safe for concurrent use.
type Job struct {
	config Config
	now    protocol.Time

	course     protocol.Course // as the trainer last reported it
	steps      uint64          // trained by this peer
	block      protocol.Clock  // of the latest block
	shared     float64         // see SharedStep
	planned    int             // the steps that the recipe wanted for it
	worth      float64         // of each of its steps, in steps of the script as written
	counted    float64         // by which each of its steps moves the position
	hurry      float64         // by which each must move the clock to meet the deadline; 0: the gain suffices
	began      protocol.Time   // of that block
	neighbours []*neighbour    // the linked ones that have a clock, sorted by name
	finished   []NeighbourStatus
	coverage   protocol.Coverage
	members    int // of the run
	adjacent   int // neighbours in the graph, linked or not

	clock
	belief
	gain
	limits
	pace
}

// neighbour is the state of one link.
type neighbour struct {
	name      protocol.Peer
	report    protocol.Progress // Stage is 0 until the first one
	stepped   protocol.Time     // when its steps last changed
	perReport uint64            // steps between its last two reports
	similarity
	conflicts
}

// New returns the Job of a peer that has not trained yet.
func New(c Config) *Job {
	j := &Job{config: c}
	j.trusting, j.sketch = !c.Founder, newSketch(c.Sample)
	return j
}

// Restore continues from a checkpoint. One without a clock has reached the position of its steps.
func (j *Job) Restore(s protocol.State) {
	saved := protocol.JobState{Position: float64(s.Steps), Steps: s.Steps}
	if s.Job != nil {
		saved = *s.Job
	}
	j.position, j.steps, j.peakRate = min(max(saved.Position, 0), protocol.MaxPosition), saved.Steps, saved.PeakRate
	j.averaged, j.alone, j.elapsed = saved.Averaged, saved.Alone, saved.Elapsed
	j.capacity = j.alone
	j.coverage = saved.Coverage
	j.safeRate = saved.SafeRate
	j.model = j.position
	j.restored = true
	j.trust()
}

// State returns what Restore needs.
func (j *Job) State() *protocol.JobState {
	return &protocol.JobState{
		Position: j.model, Steps: j.steps, PeakRate: j.peakRate, Averaged: j.averaged, Alone: j.alone,
		Elapsed: j.elapsed, Coverage: j.coverage, SafeRate: j.safeRate,
	}
}

// Tick sets the time. It precedes the other calls of a step.
func (j *Job) Tick(now protocol.Time) {
	if j.now = now; !j.running {
		j.running, j.origin = true, now
	}
}

// Rewire sets the number of members, and of this peer's neighbours in the graph.
func (j *Job) Rewire(members, adjacent int) { j.members, j.adjacent = members, adjacent }

// Link adds a neighbour. If it replaces an earlier link, it returns the ends of that link's open discrepancies.
func (j *Job) Link(peer protocol.Peer) []protocol.Discrepancy {
	ended := j.Unlink(peer)
	j.finished = slices.DeleteFunc(j.finished, func(s NeighbourStatus) bool { return s.Peer == peer })
	at, _ := j.search(peer)
	j.neighbours = slices.Insert(j.neighbours, at, &neighbour{name: peer, perReport: 1, similarity: newSimilarity()})
	return ended
}

// Unlink removes a neighbour. It returns the ends of its open discrepancies.
func (j *Job) Unlink(peer protocol.Peer) []protocol.Discrepancy {
	at, found := j.search(peer)
	if !found {
		return nil
	}
	n := j.neighbours[at]
	if s := n.status(); s.Finished && len(j.finished) < j.members+j.adjacent {
		j.finished = append(j.finished, s)
	}
	j.neighbours = slices.Delete(j.neighbours, at, at+1)
	j.weighClaims()
	return n.close(peer)
}

// Linked reports whether a peer is a linked neighbour that has a clock.
func (j *Job) Linked(peer protocol.Peer) bool {
	_, found := j.search(peer)
	return found
}

func (j *Job) search(peer protocol.Peer) (int, bool) {
	return slices.BinarySearchFunc(j.neighbours, peer, func(n *neighbour, p protocol.Peer) int {
		return cmp.Compare(n.name, p)
	})
}

// Neighbours iterates over the linked neighbours and their latest reports, by name.
func (j *Job) Neighbours(yield func(protocol.Peer, protocol.Progress) bool) {
	for _, n := range j.neighbours {
		if !yield(n.name, n.report) {
			return
		}
	}
}

// Hear handles a neighbour's report. It returns the discrepancies that have begun or ended, or why it ignored the
// report.
func (j *Job) Hear(from protocol.Peer, p protocol.Progress) (changes []protocol.Discrepancy, reason string) {
	at, found := j.search(from)
	switch {
	case !found:
		return nil, protocol.ReasonNoLink
	case !valid(p):
		return nil, protocol.ReasonMalformed
	}
	n := j.neighbours[at]
	before := n.report
	if n.report = p; p.Steps != before.Steps {
		if n.stepped = j.now; before.Stage != 0 && p.Steps > before.Steps {
			n.perReport = p.Steps - before.Steps
		}
		n.theirStep(j.sketch.latest, p.Sketch)
	}
	j.coverage = j.coverage.With(p.Coverage)
	j.weighClaims()
	j.Follow()
	return j.compare(n), ""
}

// valid reports whether all numbers of a report are within their ranges.
func valid(p protocol.Progress) bool {
	within := func(x, limit float64) bool { return x >= 0 && x <= limit } // false for NaN
	return p.Stage >= protocol.StageWaiting && p.Stage <= protocol.StageAgreeing &&
		within(p.Position, protocol.MaxPosition) && p.Total <= protocol.MaxPosition &&
		within(p.Throughput, protocol.MaxPosition) && within(float64(p.Rate), maxRate) && p.StepTime >= 0 &&
		within(float64(p.Gain), protocol.MaxPosition) && p.Awaits >= 0 && p.Agreed >= 0 &&
		(len(p.Sketch) == 0 || len(p.Sketch) == protocol.SketchSize)
}

// Report returns this peer's Progress, without the fields that its phase determines.
func (j *Job) Report() protocol.Progress {
	return protocol.Progress{
		Position: j.reported(), Total: j.Total(), Follows: j.course.Follows, Restored: j.Restored(),
		Steps: j.steps, StepTime: j.stepTime.Mean, Throughput: j.throughput(),
		Rate: float32(j.course.Rate), Gain: float32(j.allowed), Sketch: j.sketch.latest, Coverage: j.coverage,
	}
}

// Begin returns the clock for a block of at most the given steps, and how many of them remain before the total.
func (j *Job) Begin(steps int) (protocol.Clock, int) {
	j.plan(steps)
	j.planned = steps
	j.began = j.now
	if total := j.Total(); total > 0 {
		for steps > 1 && j.block.At(steps-1) >= float64(total) {
			steps = min(steps-1, int((float64(total)-j.position)/j.block.Advance)+1)
		}
	}
	steps = max(steps, 1)
	return j.block, steps
}

// plan sets the gain of the next block, and what its steps count for.
func (j *Job) plan(steps int) {
	if j.Shares() {
		j.planShared()
		return
	}
	peers, slowness := j.peers(), j.slowness()
	limit, _ := j.limit()
	j.allowed = min(j.allowedGain(peers), limit)
	g := min(j.sharedGain(peers, slowness), limit)
	pace := j.averagePace(slowness)
	scale := slowness * pace // the run's advance during a step, over what that step adds
	if j.config.RoundSteps > 0 {
		scale = float64(j.config.RoundSteps) / float64(max(steps, 1))
	}
	j.worth = max(g, 1/pace) // the average must keep up with the step numbers of the fastest peer
	j.hurry = j.neededAdvance()
	if j.hurry <= j.worth*scale*j.stride() {
		j.hurry = 0
	}
	advance := max(j.worth*scale*j.stride(), j.hurry, 1)
	if j.hurry == 0 && j.config.Samples == nil { // a higher gain would change the weight of this peer's samples
		extra := min(j.makeUp(max(steps, 1), slowness, g), max(float64(j.members)-g, 0))
		g += extra
		j.worth += extra
	}
	j.counted = max(j.worth*j.stride(), j.hurry/scale)
	j.block = protocol.Clock{Position: j.position, Advance: advance, Gain: g}
}

// Trained records the block that Begin announced. done.Change must be set if the peer has neighbours.
func (j *Job) Trained(done protocol.Trained) {
	if done.Steps == 0 {
		return
	}
	previousRate := j.course.Rate
	j.course = done.Course
	if j.shared = done.Step; j.Shares() {
		j.planShared() // the trainer has not applied a gain
	}
	j.course.Total = min(j.course.Total, protocol.MaxPosition)
	if !(j.course.Rate >= 0 && j.course.Rate <= maxRate) {
		j.course.Rate = 0
	}
	j.steps += uint64(done.Steps)
	j.recordTimes(done)
	j.topSpeed = max(j.topSpeed, j.throughput())
	slowness := j.slowness()
	j.recordBlock(done, slowness)
	j.recordCoverage(done.Course.Coverage)
	j.recordStability(done, previousRate)
	j.recordSpeedup(done, slowness)
	j.countBlock(done.Steps, slowness)
	j.trusting = j.trusting && !j.claimed
}

// Steps returns the steps that this peer has trained itself.
func (j *Job) Steps() uint64 { return j.steps }

// Restored reports whether the peer has resumed from a checkpoint, and has not compared its clock with another yet.
func (j *Job) Restored() bool { return j.restored && j.trusting }

// NewTrainer forgets the schedule of a trainer that has ended.
func (j *Job) NewTrainer() { j.course, j.lastTrained = protocol.Course{}, 0 }

// Total returns the position at which the run ends, or 0.
func (j *Job) Total() uint64 {
	if j.config.Limit == 0 || j.course.Total == 0 {
		return max(j.config.Limit, j.course.Total)
	}
	return min(j.config.Limit, j.course.Total)
}

// Stride returns the steps of the script as written that one local step covers.
func (j *Job) Stride() int { return max(j.course.Stride, 1) }

func (j *Job) stride() float64 { return float64(j.Stride()) }
