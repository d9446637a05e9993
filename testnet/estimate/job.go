package estimate

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/job"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/topology"
)

// Job is a training script that follows the run's clock, and the machines that could run it.
type Job struct {
	Params   int
	Steps    int
	Machines []Machine
	// Shared says that the scripts train on the CPU, in memory that they share with their agents.
	Shared bool
	// MicroBatches is the number that the script accumulates in a step; 0: one.
	MicroBatches int
	// Rows is the number in each, if peers may divide them.
	Rows int
	// Layers says how much of the model the machines keep on their devices.
	Layers Layers

	freeCopies bool // see limit
}

// Machine is one of those.
type Machine struct {
	Step float64 // seconds, with the whole model on its device
	Rate float64 // bytes per second in the slower direction; 0: no limit
}

// Forecast is the estimate for a job on some of its machines. Its JSON names are stable within version 1.
type Forecast struct {
	Peers    int     `json:"peers"`
	Interval float64 `json:"steps_per_exchange"` // as starling status shows it
	Training float64 `json:"training_s"`
	Ending   float64 `json:"ending_s"` // the final average, and the copy of the final model
	Speedup  float64 `json:"speedup"`  // over the fastest machine alone
	// Portion is the micro-batches of the fastest machine if the peers share each batch, and 0 if they use the gain.
	Portion int  `json:"portion,omitempty"`
	Rows    bool `json:"rows,omitempty"` // Portion counts rows instead
	Bits    int  `json:"bits,omitempty"` // of the gradients of shared batches
	// Limit is what costs most of the speed-up: links, copies, length or updates.
	Limit string `json:"limit"`
}

// These constants summarise docs/BENCHMARKS.md. The first three are of a typical model, and cannot be known for
// another one before it is trained.
const (
	// The cosine between two peers' updates begins at firstSimilarity, and approaches lateSimilarity by a factor of e
	// in similaritySteps.
	firstSimilarity, lateSimilarity, similaritySteps = 0.35, 0.14, 30

	// A peer sends that many bytes for each value of an exchange, on links from and below fragment.FastRate.
	fastBytes, slowBytes = 4.1 / 8, 2.4 / 8
	// linkShare is the part of a link's rate that exchanges use.
	linkShare = 0.85
	// These are the fewest steps in which a peer exchanges its model, with and without tasks during its steps.
	overlappedPeriod, turnPeriod = 1.2, 2
	// relayCopies is the time of each further hop of a final model in fragments, in copies of it.
	relayCopies = 3
	// saveCost is the seconds for each parameter that the last checkpoint pauses the script.
	saveCost = 30e-9
)

// Forecasts estimates the job on its fastest machine and the next ones, for each number of peers in sizes.
func (j Job) Forecasts(sizes []int) ([]Forecast, error) {
	if j.Params < 1 || j.Steps < 1 || slices.ContainsFunc(j.Machines, func(m Machine) bool { return m.Step <= 0 }) {
		return nil, errors.New("the parameters, the steps and each step time must be above 0")
	}
	if j.Rows < 0 || j.Rows > protocol.MaxMicroBatches {
		return nil, fmt.Errorf("%d rows: give a number from 1 to %d", j.Rows, protocol.MaxMicroBatches)
	}
	if j.MicroBatches < 0 || !j.layout().Valid() {
		return nil, fmt.Errorf("%d micro-batches: give a number from 1 to %d", j.MicroBatches, protocol.MaxMicroBatches)
	}
	j = j.sorted()
	machines := j.Machines
	var all []Forecast
	for _, size := range sizes {
		if size < 2 || size > min(len(machines), MaxPeers) {
			return nil, fmt.Errorf("%d peers: estimates are of 2 to %d; give another number", size, MaxPeers)
		}
		graph, err := topology.Generate(topology.Spec{Graph: "exponential", N: size})
		if err != nil {
			return nil, err
		}
		j.Machines = machines[:size]
		f := j.forecastOn(graph)
		f.Limit = j.limit(graph, f)
		all = append(all, f)
	}
	return all, nil
}

func (j Job) forecastOn(graph *topology.Graph) Forecast {
	return j.forecastShared(j.forecast(float64(graph.Degree(0)), float64(graph.Eccentricity(0))))
}

func (j Job) fragmented() bool {
	return consensus.Select(consensus.Options{Recipe: "auto", Compress: true}, j.Params).Fragmented()
}

// send returns the seconds in which m sends some bytes for each parameter.
func (j Job) send(m Machine, bytes float64) float64 {
	if m.Rate == 0 {
		return 0
	}
	return bytes * float64(j.Params) / m.Rate
}

// exchange returns the seconds of the link of m for one exchange of all fragments.
func (j Job) exchange(m Machine) float64 {
	if m.Rate < fragment.FastRate {
		return j.send(m, slowBytes) / linkShare
	}
	return j.send(m, fastBytes) / linkShare
}

// exchangeCosts describes one exchange of the whole model. It is zero unless that is in fragments.
type exchangeCosts struct {
	fragmented bool
	pause      float64 // seconds for which it pauses a script
	least      float64 // seconds that it takes at least
}

func (j Job) costs() exchangeCosts {
	fastest, values := j.Machines[0].Step, j.copiedValues()
	switch large := fragment.NewLayout(j.Params).Large(); {
	case !j.fragmented():
		return exchangeCosts{}
	case j.Shared:
		return exchangeCosts{true, fragment.SharedCost * values, overlappedPeriod * fastest}
	case large:
		return exchangeCosts{true, fragment.DeviceCost * values, max(overlappedPeriod*fastest, fragment.CopiedCost*values)}
	}
	return exchangeCosts{true, fragment.CopiedCost * values, turnPeriod * fastest}
}

// interval returns the steps of the fastest machine in which m is averaged once, and the share by which its turns
// lengthen its steps. gain maps an interval to the gain.
func (j Job) interval(m Machine, c exchangeCosts, degree float64, gain func(float64) float64) (steps, pause float64) {
	fastest := j.Machines[0].Step
	if !c.fragmented { // the estimates also age while they are sent
		return max(m.Step, 2*j.send(m, degree)) / fastest, fragment.PauseShare
	}
	const rounds = 8 // in which the share converges
	share, period := fragment.PauseShare, 0.0
	for range rounds {
		affordable := min(c.pause/share, fragment.MaxPeriod/2*m.Step) // the neighbours ask as often
		period = max(j.exchange(m), affordable, c.least, m.Step/2)
		steps = 2 * period / fastest // an exchange moves half of the way
		best := max(fragment.BestShare(gain(steps/2)/gain(steps)-1), fragment.PauseShare)
		share = math.Sqrt(share * best)
	}
	return steps, max(c.pause/period, fragment.PauseShare)
}

// forecast follows the run's clock through a schedule that decays linearly. j.Machines are sorted.
func (j Job) forecast(degree, hops float64) Forecast {
	f, fastest := Forecast{Peers: len(j.Machines)}, j.Machines[0].Step
	speed := 0.0
	for _, m := range j.Machines {
		speed += fastest / m.Step
	}
	c := j.costs()
	const stages = 200
	var steps, position float64
	for stage := 1.0; stage <= stages; stage++ {
		length := float64(j.Steps)*stage*stage/(stages*stages) - position // short where the gain changes fast
		middle := position + length/2
		similarity := lateSimilarity + (firstSimilarity-lateSimilarity)*math.Exp(-steps/similaritySteps)
		gainAt := func(interval float64) float64 {
			return job.GainAt(speed, interval, similarity, 1-middle/float64(j.Steps))
		}
		gain := 0.0
		for _, m := range j.Machines {
			interval, _ := j.interval(m, c, degree, gainAt)
			weight := fastest / m.Step / speed
			gain += weight * gainAt(interval)
			f.Interval += weight * interval * length / float64(j.Steps)
		}
		_, pause := j.interval(j.Machines[0], c, degree, gainAt)
		taken := length / min(gain, job.MaxGainAt(middle))
		position += length
		steps += taken
		f.Training += taken * fastest * (1 + pause)
	}
	f.Ending = j.ending(f.Training, degree, hops)
	f.Speedup = float64(j.Steps) * fastest / (f.Training + f.Ending)
	return f
}

// ending returns the seconds from the last step to the final model, which the slowest link and step determine.
func (j Job) ending(training, degree, hops float64) (seconds float64) {
	copies := degree + 2*(hops-1) // by the source, and by the peers that pass the model on
	for _, m := range j.Machines {
		own := j.send(m, 4*(degree+copies))
		if j.fragmented() { // see the final average in package exchange, and the patches in package lifecycle
			round := j.exchange(m)
			wanted := max(fragment.FinalShare*training, 5, fragment.MinFinals*round)
			average := min(wanted, fragment.FinalExchanges*round) + round/4 // some fragments get one more exchange
			relayed := 1 + relayCopies*(hops-1)
			own = average + min(j.send(m, 4*relayed), max(j.send(m, fastBytes*relayed), 2))
		}
		seconds = max(seconds, own+m.Step)
	}
	return seconds + saveCost*float64(j.Params)
}
