package job

import (
	"slices"

	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

// pace measures this peer's speed and the run's. Step times are in nanoseconds per step of the script as written.
type pace struct {
	stepTime    health.StepTime // including waits for neighbours
	computeTime health.StepTime // without them
	lastTrained protocol.Time

	alone, elapsed float64 // see protocol.JobState
	capacity       float64 // elapsed times the combined speed, which bounds the reported speed-up
	witnessed      float64 // the position up to which they are counted
	mostNeighbours int     // at any block
	fullSlowness   float64 // the result of slowness at the last block with that many
	moved, took    average // the clock's advance in a block, and the time for it
}

const (
	// paceWindow is the number of blocks over which the clock's pace is averaged.
	paceWindow = 128
	// maxOutlier bounds a sample relative to the mean, so that a pause does not make a peer slow.
	maxOutlier = 4
	// MaxSpeedRatio is how many times faster than the second fastest peer one neighbour is believed to be. Under a robust
	// rule, the tolerated neighbours are believed to be robustRatio times as fast as the next.
	MaxSpeedRatio, robustRatio = 64, 1.5
	// CeilingSpeedRatio replaces MaxSpeedRatio in the bound on false positions. A peer that is slower still cannot follow
	// a single neighbour.
	CeilingSpeedRatio = 256
	// slowWorth is the worth of a slower peer's step. The recipe enlarges its updates, which are stale and noisy.
	slowWorth = 0.9
	// reportDelay is the time by which a neighbour's report may be late for other reasons than its step.
	reportDelay = protocol.Second / 50
	// hopDecay lowers a relayed throughput at every hop, so that it expires when its source has left.
	hopDecay = 0.95
)

// average is a mean that becomes a moving average after a number of samples.
type average struct{ value, count float64 }

func (a *average) add(x, window float64) {
	a.count = min(a.count+1, window)
	a.value += (x - a.value) / a.count
}

func seconds(nanoseconds float64) float64 { return nanoseconds / float64(protocol.Second) }

func (j *Job) recordTimes(done protocol.Trained) {
	if done.Untimed {
		return
	}
	share := 1 / (float64(done.Steps) * j.stride())
	computed := j.now.Sub(j.began) + done.Device.Queued
	elapsed := j.now.Sub(j.blockStart()) + done.Device.Queued - done.Device.Waited
	if j.Shares() && done.Course.Work > 0 { // the wait makes all peers equally fast
		computed = done.Course.Work
		elapsed = computed
	}
	j.computeTime.AddAtMost(computed.Times(share), maxOutlier)
	j.stepTime.AddAtMost(elapsed.Times(share), maxOutlier)
}

// blockStart returns the end of the previous block, or else the beginning of this one.
func (j *Job) blockStart() protocol.Time {
	if j.lastTrained == 0 {
		return j.began
	}
	return j.lastTrained
}

// recordSpeedup compares the time of a block with what the fastest peer alone would need for the same advance.
func (j *Job) recordSpeedup(done protocol.Trained, slowness float64) {
	reached := j.position
	if j.Shares() { // the run is as far as its fastest peer
		reached = max(reached, min(j.furthest, j.ceiling()), j.witnessed)
	}
	took, moved := seconds(float64(j.now.Sub(j.blockStart()))), max(reached-j.witnessed, 0)
	if j.lastTrained != 0 && !done.Untimed {
		alone := float64(moved * seconds(j.loneStep(done)/j.slownessAmongAll(slowness)))
		alone *= min(j.worth*j.stride()/j.counted, 1) // steps skipped for a deadline were not trained sooner
		if len(j.neighbours) == 0 && j.mostNeighbours == 0 {
			alone = took
		}
		j.alone, j.elapsed = j.alone+alone, j.elapsed+took
		j.capacity += float64(took * j.combinedSpeed(1, follows))
		j.moved.add(moved, paceWindow)
		j.took.add(took, paceWindow)
	}
	j.lastTrained, j.witnessed = j.now, reached
}

// RecordEnding counts the time from the last step to the final model, which one machine would not need.
func (j *Job) RecordEnding(took protocol.Duration) { j.elapsed += seconds(float64(took)) }

// loneStep returns this peer's time for a step by itself. An average would keep the warm-up of a shared run for long,
// although its blocks bring a robust time.
func (j *Job) loneStep(done protocol.Trained) float64 {
	if j.Shares() && done.Course.Work > 0 {
		return float64(done.Course.Work) / (float64(done.Steps) * j.stride())
	}
	return j.computeTime.Nanoseconds()
}

// slownessAmongAll keeps comparing with a faster peer after that has left. Alone, it would not have failed.
func (j *Job) slownessAmongAll(slowness float64) float64 {
	if len(j.neighbours) >= j.mostNeighbours {
		j.mostNeighbours = len(j.neighbours)
		j.fullSlowness = slowness
	}
	return max(slowness, j.fullSlowness)
}

// stepTimeOf returns a neighbour's step time, which grows when its next report is overdue, as while it evaluates.
func (j *Job) stepTimeOf(n *neighbour) float64 {
	silent := float64(j.now.Sub(n.stepped) - reportDelay)
	return max(float64(n.report.StepTime), silent/(maxOutlier*float64(n.perReport)*j.stride()))
}

// stepTimes appends the step times of this peer and of the neighbours that train, shortest first. The shortest is
// bounded by MaxSpeedRatio.
func (j *Job) stepTimes(all []float64, counts func(*neighbour) bool) []float64 {
	if j.stepTime.Samples == 0 {
		return all
	}
	return j.boundedTimes(append(all, j.stepTime.Nanoseconds()), counts, MaxSpeedRatio)
}

// boundedTimes is stepTimes for a given ratio. all holds this peer's own step time.
func (j *Job) boundedTimes(all []float64, counts func(*neighbour) bool, ratio float64) []float64 {
	own := all[0]
	for _, n := range j.neighbours {
		if n.trains() && counts(n) {
			all = append(all, j.stepTimeOf(n))
		}
	}
	slices.Sort(all)
	doubted := 1
	if j.config.Attackers > 0 {
		doubted, ratio = j.config.Attackers, robustRatio
	}
	least := min(all[min(doubted, len(all)-1)]/ratio, own)
	for i := range all {
		all[i] = max(all[i], least)
	}
	return all
}

func (n *neighbour) trains() bool {
	return n.report.Stage >= protocol.StageTraining && n.report.StepTime > 0
}

// reference returns the mean step time of the fastest peers, given the result of stepTimes. The shortest alone would
// be too short by its noise.
func reference(times []float64) float64 {
	var fast average
	for _, t := range times {
		if t <= health.SlowRatio*times[0] {
			fast.add(t, float64(len(times)))
		}
	}
	return fast.value
}

// slowness returns this peer's step time over that of the fastest peers, or 1 if it is one of them.
func (j *Job) slowness() float64 {
	var buffer [16]float64
	times := j.stepTimes(buffer[:0], anyPeer)
	if len(times) == 0 || j.stepTime.Nanoseconds() <= health.SlowRatio*times[0] {
		return 1
	}
	return j.stepTime.Nanoseconds() / reference(times)
}

// reach returns the members for each peer of this neighbourhood, as far as they are within two hops.
func (j *Job) reach() float64 {
	return min(max(float64(j.members)/float64(j.adjacent+1), 1), float64(max(j.adjacent, 1)))
}

// peers returns the combined speed as far as the gain can use it.
func (j *Job) peers() float64 { return min(j.combinedSpeed(slowWorth, j.averages), j.effectivePeers()) }

// averages reports whether a neighbour's steps offset the noise of this peer's. Those of a lagging model are discarded,
// so a neighbour stops counting at half of that lead. The lower gain then lets it keep up.
func (j *Job) averages(n *neighbour) bool {
	p := &n.report
	silent := float64(j.now.Sub(n.stepped)) / (j.stepTime.Nanoseconds() * j.stride()) // in local steps
	// Its current block makes up for those.
	lead := j.model - p.Position - float64(silent*j.counted)
	overdue := j.stepTimeOf(n) > float64(p.StepTime)
	keepsUp := !overdue && !j.Lags(j.model-float64(2*lead), j.model)
	return p.Follows && (keepsUp || !j.placed())
}

func follows(n *neighbour) bool { return n.report.Follows }
func anyPeer(*neighbour) bool   { return true }

// combinedSpeed returns the speed of the peers that count, in units of the fastest, and with a factor on the
// slower ones. Members beyond the neighbours count like the slowest peer of the neighbourhood.
func (j *Job) combinedSpeed(slowFactor float64, counts func(*neighbour) bool) float64 {
	var buffer [16]float64
	times := j.stepTimes(buffer[:0], counts)
	if len(times) < 2 {
		return 1
	}
	sum, worth, fastest := 0.0, 0.0, reference(times)
	for _, t := range times {
		if worth = fastest / t; t > health.SlowRatio*times[0] {
			worth *= slowFactor
		}
		sum += worth
	}
	if slices.ContainsFunc(j.neighbours, func(n *neighbour) bool { return n.trains() && !counts(n) }) {
		worth = 0 // the slowest adds nothing
	}
	count := float64(len(times))
	return min(sum, count) + float64((j.reach()-1)*count*worth)
}

// throughput returns the steps per second of all peers. This peer counts as slow until it has timed a step.
func (j *Job) throughput() float64 {
	var buffer [16]float64
	own := j.stepTime.Nanoseconds()
	if j.stepTime.Samples == 0 {
		own = float64(ContactTimeout)
	}
	times := j.boundedTimes(append(buffer[:0], own), anyPeer, CeilingSpeedRatio)
	sum := 0.0
	for _, t := range times {
		sum += 1 / seconds(t)
	}
	sum *= j.reach()
	if j.members > j.adjacent+1 && j.config.Attackers == 0 { // a much faster peer may be further away
		limit := CeilingSpeedRatio / seconds(times[min(1, len(times)-1)])
		for _, n := range j.neighbours {
			sum = max(sum, min(hopDecay*n.report.Throughput, limit))
		}
	}
	return min(sum, protocol.MaxPosition)
}
