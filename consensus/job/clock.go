package job

import (
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
)

// clock is the run's position. A peer adds the gain for each of its own steps and follows neighbours that are ahead,
// so the fastest peers drive it. Unlike a sum of all peers' counts, it has a fixed size, and the two sides of a
// partition do not add their progress when they meet.
//
// A peer follows any position that several neighbours report. It follows a single neighbour only up to a ceiling, which
// rises a little faster than all peers together take steps. The gain is below the number of peers, so an honest clock
// stays under it.
type clock struct {
	position float64

	stays    bool // see Stay
	running  bool
	origin   protocol.Time // when the clock read base
	base     float64
	topSpeed float64 // the highest throughput so far

	trusting  bool          // the peer does not know yet how far the run is
	restored  bool          // from a checkpoint
	contact   protocol.Time // trusting: when to stop waiting for more reports; 0: no neighbour has trained
	unsettled int           // mixes that the model needs to catch up with a jump of the clock
	// missed is the clock's advance since the last exchange, minus what this peer's finished blocks account for. A slower
	// peer therefore misses nothing while it trains at its usual pace, however rarely it exchanges.
	missed   float64
	expected float64 // what the block in flight will account for
}

const (
	// slack is the lead, in steps, up to which a peer does not follow a neighbour. With steps of varying length,
	// following every lead would make the clock faster than any peer.
	slack = 2
	// ceilingMargin is the factor by which the ceiling rises faster than the throughput.
	ceilingMargin = 1.25
	// ceilingHeadroom is the ceiling's initial lead, in steps of each member.
	ceilingHeadroom = 16
	// trustWindow is the time after its start within which a peer takes the position of the first neighbours it meets.
	trustWindow = 60 * protocol.Second
	// ContactTimeout bounds the wait for the first reports of all neighbours.
	ContactTimeout = 5 * protocol.Second
	// longJump is the share of the run, and minJump the steps, beyond which a jump leaves the model behind.
	longJump, minJump = 0.05, 32
	// catchUp is the number of exchanges after which it has caught up.
	catchUp = 3
)

// Position returns the run's clock.
func (j *Job) Position() float64 { return j.position }

// Done reports whether the clock has reached the total.
func (j *Job) Done() bool { return j.Total() > 0 && j.position >= float64(j.Total()) }

// Behind reports whether the model lacks much of the progress that the clock shows.
func (j *Job) Behind() bool { return j.unsettled > 0 }

// Conclude is called when the trainer ends by itself. It reports whether that is the end of the run for this peer. A
// script stops when its next step would pass the total, which for a slow peer is before the clock gets there.
func (j *Job) Conclude() bool {
	left := float64(j.Total()) - j.position
	if j.Total() > 0 && j.course.Follows && left <= slack*j.counted {
		j.Complete()
	}
	return j.Done() || j.Total() > 0 && j.course.Follows && left <= slack*j.block.Advance
}

// neededAdvance returns the advance per step with which the schedule ends just before the deadline, or 0. A run that
// stopped in the middle of its schedule would end at a high learning rate.
func (j *Job) neededAdvance() float64 {
	if j.config.Deadline == 0 || !j.course.Follows || j.stepTime.count < paceWindow/4 {
		return 0
	}
	steps := float64(j.config.Deadline.Sub(j.now)) / (j.stepTime.value * j.stride())
	return (float64(j.Total()) - j.position) / max(steps-slack, 1)
}

// Complete moves the clock to the total.
func (j *Job) Complete() { j.advance(float64(j.Total())) }

// advance moves the clock forward, at most to the total.
func (j *Job) advance(to float64) {
	limit := float64(protocol.MaxPosition)
	if total := j.Total(); total > 0 {
		limit = float64(total)
	}
	j.position = max(j.position, min(to, limit))
}

// Stay decides whether the clock ignores those of the neighbours. A peer that may yet continue with its own model must
// not skip the part of the schedule that only theirs has been through.
func (j *Job) Stay(stays bool) { j.stays = stays }

// Follow moves the clock towards those of the neighbours.
func (j *Job) Follow() {
	var buffer [16]float64
	claims := j.claims(buffer[:0])
	if len(claims) == 0 || j.stays {
		return
	}
	witnesses := max(j.config.Attackers, 1) // besides the one that is furthest ahead
	if j.trusting && j.takeFirstPosition(claims[min(witnesses, len(claims)-1)]) {
		return
	}
	if claims[0] > j.ceiling() { // a faster neighbour may have joined during this peer's step
		j.topSpeed = max(j.topSpeed, j.throughput())
	}
	to := min(claims[0], j.ceiling())
	if len(claims) > witnesses {
		to = max(to, claims[witnesses])
	}
	if total := j.Total(); total == 0 || to < float64(total) {
		to -= float64(slack * max(j.block.Gain, 1) * j.stride())
	}
	j.jump(to)
}

// claims appends the positions of the neighbours that have trained, highest first. A neighbour that has just resumed
// counts only if there is no other.
func (j *Job) claims(all []float64) []float64 {
	for _, restored := range []bool{false, true} {
		for _, n := range j.neighbours {
			if p := &n.report; p.Restored == restored && (p.Stage > protocol.StageWaiting || restored) {
				all = append(all, p.Position)
			}
		}
		if len(all) > 0 {
			break
		}
	}
	slices.Sort(all)
	slices.Reverse(all)
	return all
}

// takeFirstPosition lets a peer that has just started take the run's position, once all neighbours have reported. It
// reports whether the peer has done so or is still waiting.
func (j *Job) takeFirstPosition(position float64) bool {
	if j.stepTime.count > 0 && j.now > j.origin.Add(trustWindow) && j.contact == 0 {
		j.trusting = false
		return false
	}
	if j.contact == 0 {
		j.contact = j.now.Add(ContactTimeout)
	}
	if j.allReported() || j.now >= j.contact {
		j.jump(position)
		j.trusting, j.base, j.origin, j.witnessed = false, j.position, j.now, j.position
	}
	return true
}

// Adopt records that the peer has taken the model of a donor whose clock read position. It then takes the position of
// the first neighbours that it meets, as after its start.
func (j *Job) Adopt(position float64) {
	if j.config.Attackers == 0 {
		j.advance(position)
	}
	j.trusting, j.restored, j.contact, j.missed, j.unsettled = true, false, 0, 0, 0
	j.base, j.origin, j.witnessed = j.position, j.now, j.position
}

// ExpectsOthers reports whether the peer has resumed a run that had other peers, and has not heard from any.
func (j *Job) ExpectsOthers() bool { return j.Restored() && j.averaged && len(j.neighbours) == 0 }

// Begun is called before the first block. A peer that still waits for reports takes the position from those it has.
func (j *Job) Begun() {
	if j.trusting && j.contact != 0 {
		j.contact = j.now
		j.Follow()
	}
}

// TimeLeft returns how long the neighbours may still train after this peer has concluded.
func (j *Job) TimeLeft() protocol.Duration {
	return protocol.Duration(min(2*slack*j.stepTime.value*j.stride(), float64(trustWindow)))
}

// allReported reports whether every neighbour in the graph has sent its position.
func (j *Job) allReported() bool {
	reported := 0
	for _, n := range j.neighbours {
		if n.report.Stage != 0 {
			reported++
		}
	}
	return reported >= j.adjacent
}

// ceiling returns the position up to which a single neighbour is believed.
func (j *Job) ceiling() float64 {
	headroom := float64(ceilingHeadroom * float64(j.members) * j.stride())
	return j.base + headroom + float64(ceilingMargin*j.topSpeed*seconds(float64(j.now.Sub(j.origin))))
}

// move is advance for progress that the model must keep up with.
func (j *Job) move(to float64) {
	j.missed += max(to-j.position, 0)
	j.advance(to)
}

// jump moves the clock to a neighbour's position.
func (j *Job) jump(to float64) {
	if j.move(to); j.missed-j.expected > max(longJump*float64(j.Total()), minJump*max(j.block.Advance, 1)) {
		j.unsettled = catchUp
	}
}
