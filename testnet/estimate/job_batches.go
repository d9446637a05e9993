package estimate

import (
	"math/bits"

	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/job"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/consensus/shard"
)

// turnTime is the seconds that the agents' turns and the latency of a local network add to a shared step.
const turnTime = 0.02

func (j Job) layout() protocol.Layout { return protocol.Layout{MicroBatches: j.MicroBatches} }

// forecastShared estimates the job with shared batches, and reports whether its agents would choose those. It assumes
// that all peers are neighbours, and that the micro-batches take the whole time of a step. j.Machines are sorted.
func (j Job) forecastShared() (f Forecast, shares bool) {
	if !j.layout().Divisible() {
		return f, false
	}
	grain, obstacle := shard.Cut(j.layout(), len(j.Machines))
	if obstacle != "" {
		return f, false
	}
	fastest := j.Machines[0].Step
	degree := float64(len(j.Machines) - 1)
	costs := make([]protocol.Cost, len(j.Machines))
	for i, m := range j.Machines {
		costs[i].Work = protocol.Second.Times(min(m.Step/fastest, 2*protocol.MaxMicroBatches)) // only ratios matter
	}
	portions, teams := shard.FormTeams(grain.Parts, costs, nil)
	var training, exchange float64
	for i, m := range j.Machines {
		if portions[i].Count > 0 {
			training = max(training, m.Step*portions[i].Fraction())
			exchange = max(exchange, turnTime+j.average(m))
		}
	}
	step := training + exchange
	steps := j.sharedSteps(teams)
	f = Forecast{Peers: len(j.Machines), Interval: 1, Portion: portions[0].Count, Training: steps * step}
	f.Ending = j.ending(f.Training, degree, 1)
	f.Speedup = float64(j.Steps) * fastest / (f.Training + f.Ending)
	meetsDeadline := exchange <= training || j.fragmented() && exchange <= 2*training
	return f, meetsDeadline && grain.Pays(step/fastest, portions[0].Fraction())
}

// sharedSteps returns the steps that some teams take. In the benchmarks, they gain little in about half of a run.
func (j Job) sharedSteps(teams int) float64 {
	half := float64(j.Steps) / 2
	return half/float64(job.SpanAt(teams, firstSimilarity)) + half/float64(job.SpanAt(teams, lateSimilarity))
}

// average returns the seconds in which m averages a shared step.
func (j Job) average(m Machine) float64 {
	peers := len(j.Machines)
	if !j.fragmented() {
		return j.send(m, float64(peers-1)) // in int8
	}
	exchanges := bits.Len(uint(peers)) - 1 // see the butterfly in package exchange
	if peers > 1<<exchanges {
		exchanges += 2
	}
	return float64(exchanges) * (j.exchange(m) + fragment.CopiedCost*j.copiedValues())
}
