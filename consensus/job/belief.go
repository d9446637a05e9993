package job

import (
	"slices"

	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

// belief bounds the effect of false positions.
//
// A peer believes any position that several neighbours report. It believes a single neighbour only up to a ceiling,
// which rises a little faster than all peers together take steps. The gain is below the number of peers, so an honest
// position stays under it.
type belief struct {
	running  bool
	origin   protocol.Time // when the run was at base
	base     float64
	topSpeed float64 // the highest throughput so far

	// These follow from the latest reports; see weighClaims.
	furthest  float64 // the highest position that a neighbour claims
	confirmed float64 // the highest that enough neighbours claim
	floor     float64 // under a robust rule, the lowest that is not an attacker's

	// trusting says that the peer does not know yet how far the run is. It ends with the first block after a claim.
	trusting bool
	claimed  bool // a neighbour that has trained has reported
	restored bool // from a checkpoint
	begun    bool // see Begun
}

const (
	// ceilingMargin is the factor by which the ceiling rises faster than the throughput.
	ceilingMargin = 1.25
	// ceilingHeadroom is the ceiling's initial lead, in steps of each member.
	ceilingHeadroom = 16
	// ContactTimeout bounds the wait for the first reports of all neighbours.
	ContactTimeout = health.ContactTimeout
)

// trust lets the next neighbours say how far the run is.
func (j *Job) trust() {
	j.trusting = true
	j.base = j.position
	j.origin = j.now
}

// weighClaims runs whenever a report has changed.
func (j *Job) weighClaims() {
	var buffer [16]float64
	claims := j.claims(buffer[:0])
	j.claimed = len(claims) > 0
	j.furthest = 0
	j.confirmed = 0
	j.floor = 0
	if !j.claimed {
		return
	}
	last := len(claims) - 1
	witnesses := max(j.config.Attackers, 1) // besides the one that is furthest ahead
	j.furthest = claims[0]
	if witnesses <= last {
		j.confirmed = claims[witnesses]
	}
	if j.config.Attackers > 0 {
		j.floor = claims[max(last-j.config.Attackers, 0)]
	}
	if j.trusting {
		j.base = max(j.position, claims[min(witnesses, last)])
		j.origin = j.now
	}
	if j.furthest > j.ceiling() { // a faster neighbour may have joined during this peer's step
		j.topSpeed = max(j.topSpeed, j.throughput())
	}
}

// claims appends the positions of the neighbours that have trained, highest first. A neighbour that has just resumed
// counts only if there is no other.
func (j *Job) claims(all []float64) []float64 {
	for _, restored := range []bool{false, true} {
		for _, n := range j.neighbours {
			p := &n.report
			hasTrained := p.Stage > protocol.StageWaiting || p.Restored
			if hasTrained && p.Restored == restored {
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

// ceiling returns the position up to which a single neighbour is believed.
func (j *Job) ceiling() float64 {
	headroom := float64(ceilingHeadroom * float64(j.members) * j.stride())
	return max(j.bySpeed()+headroom, j.confirmed)
}

// bySpeed returns the highest position that the peers' speeds explain.
func (j *Job) bySpeed() float64 {
	return j.base + float64(ceilingMargin*j.topSpeed*seconds(float64(j.now.Sub(j.origin))))
}

// Believe returns the position at which this peer counts the parameters of a neighbour that claims the given one. Those
// of a neighbour without a clock count like its own.
func (j *Job) Believe(from protocol.Peer, claim float64) float64 {
	switch {
	case !j.Linked(from) || !(claim >= 0 && claim <= protocol.MaxPosition):
		return j.model
	case j.trusting && !j.claimed && j.config.Attackers == 0: // the parameters have overtaken the first report
		return claim
	}
	return min(max(claim, min(j.floor, j.model)), max(j.ceiling(), j.position))
}

// BelievesEnd reports whether the run can have reached its total.
func (j *Job) BelievesEnd() bool { return j.ceiling() >= float64(j.Total()) }

// ExpectsOthers reports whether the peer has resumed a run that had other peers, and has not heard from any.
func (j *Job) ExpectsOthers() bool { return j.Restored() && j.averaged && len(j.neighbours) == 0 }

// Begun is called before the first block. A peer that still waits for reports goes by those it has.
func (j *Job) Begun() {
	j.begun = true
	j.Follow()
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
