package job

import (
	"cmp"
	"math"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
)

// gain holds the measurements from which the gain follows.
type gain struct {
	allowed  float64 // see allowedGain
	peakRate float64
	sketch   sketch
	losses   lossWatch

	averaged bool
	lastMix  protocol.Time // with a new estimate; 0: there was none since the start
	// These are sums over the recent exchanges.
	mixTime, mixWeight, mixAge float64
}

const (
	// driftBudget is the number of steps between two exchanges at which peers at the script's peak learning rate drift
	// so far apart that a higher rate gains nothing.
	driftBudget = 90
	// driftOffset is the drift that remains with an exchange after every step, in steps.
	driftOffset = 1
	// mixWindow is the number of exchanges over which the interval is averaged.
	mixWindow = 8
	// maxRate bounds a learning rate.
	maxRate = 1e9
)

// redundancy returns the share of a further peer's work that is useless.
//
// interval is the number of steps between two exchanges. similarity is the cosine between two peers' recent updates: if
// they make the same progress, more peers add nothing. decay is the learning rate over its highest value so far, which
// is assumed to be as high as is useful for one machine.
func redundancy(interval, similarity, decay float64) float64 {
	alike := math.Abs(similarity) / fullSimilarity // the cube ignores the noise of small cosines
	return float64(alike*alike*alike) + decay*(interval+driftOffset)/driftBudget
}

// gainFor returns the factor on the learning rate, between 1 and peers, their combined speed in units of the fastest.
func gainFor(peers, redundancy float64) float64 {
	if redundancy >= 1 {
		return 1
	}
	return max(peers/math.Sqrt(1+float64((float64(peers*peers)-1)*redundancy)), 1)
}

// GainAt returns the gain that a peer allows for the given measurements. See gainFor and redundancy for their meaning.
func GainAt(peers, interval, similarity, decay float64) float64 {
	return gainFor(peers, redundancy(interval, similarity, decay))
}

// allowedGain returns the gain that this peer's own measurements allow, or 0 if it applies none.
func (j *Job) allowedGain(peers float64) float64 {
	if !j.config.Gains || !j.course.Follows || j.lastMix == 0 {
		return 0
	}
	return j.gainWith(peers, j.interval())
}

func (j *Job) gainWith(peers, interval float64) float64 {
	return gainFor(peers, redundancy(interval, j.Similarity(), j.decay())+j.losses.alarm)
}

// decay returns the script's learning rate over its highest so far.
func (j *Job) decay() float64 {
	if j.course.Rate == 0 {
		return 1
	}
	return j.course.Rate / j.peakRate
}

// ExchangeWorth returns the fraction by which the gain would rise if the peers exchanged twice as often.
func (j *Job) ExchangeWorth() float64 {
	if j.allowed == 0 {
		return 0
	}
	peers, interval := j.peers(), j.interval()
	bound := max(min(j.stableGain(), cmp.Or(j.coveringGain(), maxBound)), 1) // which more exchanges do not raise
	return min(j.gainWith(peers, interval/2), bound)/min(j.gainWith(peers, interval), bound) - 1
}

// sharedGain returns the mean of the allowed gains in the neighbourhood, weighted by speed. Unequal gains would
// give the peers' data unequal weights.
func (j *Job) sharedGain(peers, slowness float64) float64 {
	if j.allowed == 0 || j.losses.alarm == 1 {
		return 1
	}
	limit := peers
	if j.config.Attackers > 0 {
		limit = j.allowed
	}
	sum, weights := j.allowed, 1.0
	for _, n := range j.neighbours {
		if p := &n.report; p.Stage == protocol.StageTraining && p.Gain >= 1 && p.StepTime > 0 {
			weight := min(j.stepTime.Nanoseconds()/j.stepTimeOf(n), slowness)
			sum, weights = sum+float64(weight*min(float64(p.Gain), limit)), weights+weight
		}
	}
	return sum / weights
}

// Similarity returns the cosine between this peer's recent updates and a neighbour's. It is the median by magnitude, so
// that one of several neighbours cannot raise the gain. Much slower neighbours count only if there is no other, because
// their last update is old.
func (j *Job) Similarity() float64 {
	all, slow := make([]float64, 0, 16), fullSimilarity
	for _, n := range j.neighbours {
		switch {
		case !n.report.Follows || n.covered == 0:
		case float64(n.report.StepTime) <= maxOutlier*j.stepTime.Nanoseconds():
			all = append(all, n.cosine)
		case math.Abs(n.cosine) < math.Abs(slow):
			slow = n.cosine
		}
	}
	if len(all) == 0 {
		return slow
	}
	slices.SortStableFunc(all, func(a, b float64) int { return cmp.Compare(math.Abs(a), math.Abs(b)) })
	return all[len(all)/2]
}

// recordBlock updates the measurements that depend on this peer's own training.
func (j *Job) recordBlock(done protocol.Trained, slowness float64) {
	j.peakRate = max(j.peakRate, j.course.Rate)
	j.losses.add(float64(done.Loss), done.Steps)
	if len(j.neighbours) == 0 || j.Shares() {
		j.sketch.reset()
		return
	}
	steps, interval := float64(done.Steps)*slowness, j.interval()
	j.sketch.add(done.Change, steps, interval)
	for _, n := range j.neighbours {
		n.ownStep(j.sketch.latest, n.report.Sketch, steps, interval)
	}
}

// Mixed records a mix. Only new estimates count as an exchange.
func (j *Job) Mixed(used []protocol.Source) {
	var weight, age float64
	for _, s := range used {
		if s.Fresh && s.Weight > 0 {
			weight, age = weight+float64(s.Weight), age+float64(float64(s.Weight)*float64(s.Age))
		}
	}
	if weight == 0 {
		return
	}
	age /= weight
	if !j.config.Fragmented { // an exact average counts as one exchange
		weight *= 1 + 1/float64(max(len(j.neighbours), len(used)))
	}
	if j.lastMix != 0 {
		keep := mixWindow / (mixWindow + weight)
		j.mixTime = float64(keep*j.mixTime) + float64(j.now.Sub(j.lastMix))
		j.mixWeight, j.mixAge = float64(keep*j.mixWeight)+weight, float64(keep*j.mixAge)+float64(weight*age)
	}
	j.lastMix, j.averaged = max(j.now, 1), true
	if !j.placed() {
		j.model = j.position
	}
}

// interval returns the local steps of the fastest peer from one exchange of the whole model to the next, plus the age
// of the estimates. It is at least 1, and 0 before the second exchange.
func (j *Job) interval() float64 { return j.intervalAfter(j.now.Sub(j.lastMix)) }

// usualInterval is interval without the time since the last exchange, which may be a pause.
func (j *Job) usualInterval() float64 { return j.intervalAfter(0) }

func (j *Job) intervalAfter(silence protocol.Duration) float64 {
	if j.mixWeight == 0 || j.stepTime.Samples == 0 {
		return 0
	}
	step := j.stepTime.Nanoseconds()
	for _, n := range j.neighbours {
		if p := &n.report; p.Stage == protocol.StageTraining && p.StepTime > 0 {
			step = min(step, max(float64(p.StepTime), j.stepTime.Nanoseconds()/MaxSpeedRatio))
		}
	}
	between := max(j.mixTime/j.mixWeight, float64(silence))
	return max((between+j.mixAge/j.mixWeight)/(step*j.stride()), 1)
}

// lossWatch detects a jump of the training loss, after which the gain falls to 1 and recovers slowly.
type lossWatch struct {
	recent, usual, deviation average
	highest                  float64 // magnitude of usual
	alarm                    float64 // 1 at a jump; added to the redundancy
}

const (
	// recentWindow and usualWindow are the blocks over which the two losses are averaged.
	recentWindow, usualWindow = 8, 64
	// The loss has jumped if it has risen by jumpDeviations of its noise and by jumpShare of its highest level. The second
	// condition ignores the single hard batches of a model that has almost converged.
	jumpDeviations, jumpShare = 3, 0.1
	// recovery is the number of steps in which the alarm falls by a factor of e.
	recovery = 32
)

func (w *lossWatch) add(loss float64, steps int) {
	w.alarm *= recovery / float64(recovery+steps)
	if math.IsNaN(loss) || math.IsInf(loss, 0) {
		w.alarm = 1
		return
	}
	w.recent.add(loss, recentWindow)
	rise := w.recent.value - w.usual.value
	if w.usual.count >= recentWindow && rise > jumpDeviations*w.deviation.value && rise > jumpShare*w.highest {
		w.alarm = 1
	}
	w.usual.add(loss, usualWindow)
	w.deviation.add(math.Abs(loss-w.recent.value), usualWindow)
	w.highest = max(w.highest, math.Abs(w.usual.value))
}
