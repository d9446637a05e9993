package job

import (
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

// clock relates the model's position to the step numbers of the trainer.
//
// A position counts the steps of the script as written whose training a model holds. With Config.Placed, the recipe
// carries it as one more coordinate of the model, so a mix may lower it. A trainer cannot repeat a step number, so it
// sees the running maximum. Where the model falls short of that, the peer raises its gain until it has caught up.
//
// Without Config.Placed, and for a trainer that runs its own schedule, the clock counts the steps of the fastest peer.
type clock struct {
	// position is what the trainer sees. It is at least model and at most the total, it grows by at least one with each
	// step, and only Rewind lowers it.
	position float64
	model    float64

	stays bool // see Stay
}

const (
	// slack is the difference of two positions, in steps of a peer, that the timing of steps and messages explains.
	slack = 2
	// makeUpBlocks is the number of blocks over which a peer spreads the training that its model lacks.
	makeUpBlocks = 4
	// limitedMakeUpBlocks replaces it beyond the highest stable gain, where a peer should only offset what mixes undo.
	limitedMakeUpBlocks = 24
	// maxMakeUp bounds what one step makes up, in steps of the script as written.
	maxMakeUp = 1
	// shortShare is the share of the run that a final model may lack without a warning.
	shortShare = 0.03
)

// Position returns the run's clock.
func (j *Job) Position() float64 { return j.position }

// ModelPosition returns the position of the model. It is at most Position.
func (j *Job) ModelPosition() float64 { return j.model }

// Done reports whether the clock has reached the total.
func (j *Job) Done() bool { return j.Total() > 0 && j.position >= float64(j.Total()) }

// placed reports whether the clock takes the position from the model.
func (j *Job) placed() bool { return j.config.Placed && (j.course.Follows || j.lastTrained == 0) }

// reported returns the position that the peer tells its neighbours.
func (j *Job) reported() float64 {
	if j.placed() {
		return j.model
	}
	return j.position
}

// Place records the position that the recipe gives for the model. See Config.Placed.
func (j *Job) Place(position float64) {
	if j.placed() {
		j.moveModel(position)
	}
}

func (j *Job) moveModel(position float64) {
	j.advance(position)
	j.model = min(position, j.position)
}

// Rewind sets the clock back for a trainer that starts again from an older model, so that it repeats the lost steps.
func (j *Job) Rewind(position float64) {
	j.position = position
	j.model = position
	j.witnessed = position
	j.shared = 0
}

// Adopt records that the peer has taken the model of a donor whose clock read position. It then believes the first
// neighbours that it meets, as after its start.
func (j *Job) Adopt(position float64) {
	if j.config.Attackers == 0 {
		j.moveModel(position)
	}
	j.witnessed = j.position
	j.restored = false
	j.trust()
}

// Lags reports whether a model at position own lacks so much of one at position other that they must not be averaged.
func (j *Job) Lags(own, other float64) bool {
	return health.Lags(own, other, j.Worth(j.planned), max(j.usualInterval()*j.counted, j.block.Advance))
}

// Behind reports whether the model lags behind that of a neighbour.
func (j *Job) Behind() bool {
	for _, n := range j.neighbours {
		if j.Lags(j.model, min(n.report.Position, j.ceiling())) {
			return true
		}
	}
	return false
}

// Shortfall returns the steps that the model lacks at the end of the run, or 0 if they are too few to matter.
func (j *Job) Shortfall() uint64 {
	total := float64(j.Total())
	if !j.placed() || !health.Lags(j.model, total, j.Worth(j.planned), 0) || j.model >= (1-shortShare)*total {
		return 0
	}
	return uint64(total - j.model)
}

// makeUp returns the addition to the gain with which the model catches up with the clock. A slower peer adds less,
// because the recipe enlarges its updates. A lone one adds nothing, because no mix would average its larger steps.
func (j *Job) makeUp(steps int, slowness, gain float64) float64 {
	if !j.placed() || j.allowed == 0 || len(j.neighbours) == 0 {
		return 0
	}
	lacking := (j.position-j.model)/j.stride() - float64(slack*steps)
	perBlock := max(lacking, 0) / float64(steps)
	extra := max(min(perBlock/makeUpBlocks, j.stableGain()-gain), perBlock/limitedMakeUpBlocks)
	return float64(min(extra, maxMakeUp) * (1 - j.losses.alarm) / slowness)
}

// Conclude is called when the trainer ends by itself. It reports whether that is the end of the run for this peer. A
// script stops when its next step would pass the total, which for a slow peer is before the clock gets there. A loop
// without a total takes its last step for that, if it was a shared one.
func (j *Job) Conclude() bool {
	if j.Total() == 0 && j.course.Follows && j.Shares() {
		j.course.Total = uint64(j.shared)
	}
	if j.Total() == 0 || !j.course.Follows {
		return j.Done()
	}
	left := float64(j.Total()) - j.position
	if left <= slack*j.counted {
		j.Complete()
	}
	return j.Done() || left <= slack*j.block.Advance
}

// Assume sets the total of a trainer that has ended before its first step, if the clock has reached that total.
func (j *Job) Assume(total uint64) {
	if j.lastTrained == 0 && j.position+1 > float64(total) && total > j.course.Total {
		j.course.Total = total
		j.Complete()
	}
}

// neededAdvance returns the advance per step with which the schedule ends just before the deadline, or 0. A run that
// stopped in the middle of its schedule would end at a high learning rate.
func (j *Job) neededAdvance() float64 {
	if j.config.Deadline == 0 || !j.course.Follows || j.stepTime.Samples < health.StepWindow/2 {
		return 0
	}
	steps := float64(j.config.Deadline.Sub(j.now)) / (j.stepTime.Nanoseconds() * j.stride())
	return (float64(j.Total()) - j.position) / max(steps-slack, 1)
}

// Complete moves the clock to the total. The model keeps its position.
func (j *Job) Complete() { j.advance(float64(j.Total())) }

// Settle records that the peer holds the final model, which lacks the given steps.
func (j *Job) Settle(shortfall uint64) {
	j.Complete()
	j.model = max(j.position-float64(shortfall), 0)
}

// advance moves the clock forward, at most to the total.
func (j *Job) advance(to float64) {
	limit := float64(protocol.MaxPosition)
	if total := j.Total(); total > 0 {
		limit = float64(total)
	}
	j.position = max(j.position, min(to, limit))
}

// Worth returns what some steps of the latest block add to the position of the model.
func (j *Job) Worth(steps int) float64 {
	return float64(float64(steps) * max(j.counted, j.worth*j.stride()))
}

// countBlock moves the clock past the steps of a block.
func (j *Job) countBlock(steps int, slowness float64) {
	worth := j.Worth(steps)
	switch {
	case j.Shares():
		j.countShared()
	case j.placed():
		j.advance(j.block.At(steps-1) + max(j.stride(), j.hurry))
	default:
		j.advance(j.block.Position + worth)
		j.model = min(j.model+float64(worth*slowness), j.position) // at its usual pace a slower peer misses nothing
	}
	j.base += float64(ceilingMargin * float64(steps) * j.hurry) // no peer's speed explains the skipped steps
}

// Stay decides whether Follow ignores the neighbours. A peer that may yet continue with its own model must not skip the
// part of the schedule that only theirs has been through.
func (j *Job) Stay(stays bool) { j.stays = stays }

// Follow moves the clock towards those of the neighbours, unless it takes its position from the model.
func (j *Job) Follow() {
	awaitsReports := j.trusting && !j.begun && !j.allReported()
	if j.placed() || j.stays || awaitsReports {
		return
	}
	if j.trusting {
		j.advance(j.base)
		return
	}
	to := min(j.furthest, j.ceiling())
	reachesTotal := j.Total() > 0 && to >= float64(j.Total())
	if !reachesTotal { // following every lead would make the clock faster than any peer
		to -= float64(slack * max(j.block.Gain, 1) * j.stride())
	}
	j.advance(to)
}

// TimeLeft returns how long the neighbours may still train after this peer has concluded.
//
// Deprecated: A neighbour reports when it has stopped.
func (j *Job) TimeLeft() protocol.Duration {
	return protocol.Duration(min(2*slack*j.stepTime.Nanoseconds()*j.stride(), float64(health.MaxStepTime)))
}
