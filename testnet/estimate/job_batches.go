package estimate

import (
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/consensus/shard"
)

// turnTime is the seconds that the agents' turns and the latency of a local network add to a shared step.
const turnTime = 0.02

// sumCost is the seconds that copying and adding take for each parameter.
const sumCost = 5e-9

func (j Job) layout() protocol.Layout { return protocol.Layout{MicroBatches: j.MicroBatches} }

// forecastShared estimates the job with shared batches, and reports whether its agents would choose those. It assumes
// that all peers are neighbours, and that the micro-batches take the whole time of a step. j.Machines are sorted.
func (j Job) forecastShared() (f Forecast, shares bool) {
	if !j.layout().Divisible() {
		return f, false
	}
	grain, obstacle := shard.Cut(j.layout(), len(j.Machines))
	if obstacle != "" || !grain.Occupies(len(j.Machines)) {
		return f, false
	}
	fastest := j.Machines[0].Step
	costs := make([]protocol.Cost, len(j.Machines))
	for i, m := range j.Machines {
		costs[i].Work = protocol.Second.Times(min(m.Step/fastest, 2*protocol.MaxMicroBatches)) // only ratios matter
	}
	portions := shard.Apportion(grain.Parts, costs)
	var training, exchange float64
	for i, m := range j.Machines {
		if portions[i].Count > 0 {
			training = max(training, m.Step*portions[i].Fraction())
			exchange = max(exchange, turnTime+j.sum(m))
		}
	}
	step := training + exchange
	f = Forecast{Peers: len(j.Machines), Interval: 1, Portion: portions[0].Count, Training: float64(j.Steps) * step}
	f.Speedup = float64(j.Steps) * fastest / f.Training
	return f, grain.Pays(step/fastest, portions[0].Fraction())
}

// sum returns the seconds in which m sums a step. It sends each other peer a slice of its gradient, and one of the sum.
func (j Job) sum(m Machine) float64 {
	peers := float64(len(j.Machines))
	return j.send(m, 2*4*(peers-1)/peers) + sumCost*float64(j.Params)
}
