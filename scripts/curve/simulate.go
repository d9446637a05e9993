package main

import (
	"fmt"
	"math"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/lifecycle"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/testnet/sim"
	"github.com/starling-ml/starling/topology"
)

// job is a script on equal machines with GPUs. Its learning rate falls linearly.
type job struct {
	params, steps, peers int
	step                 float64 // seconds
	mbit                 float64
}

type result struct {
	speedup float64
	ending  float64 // seconds after the last step
	agreed  int     // peers that know that all others have their model
}

const (
	// similarity is the cosine between two peers' updates, as late in the benchmarks.
	similarity = 0.14
	latency    = 10 * consensus.Second / 1000
	// tasksPerExchange is the mean of an asking and an answering peer. sim.Config.MixCost is that of passesPerMix.
	tasksPerExchange, passesPerMix = 1.5, 4
)

// simulate runs the job to its final model. change may be nil.
func (j job) simulate(change func(*sim.Config)) (r result, err error) {
	c, err := j.config()
	if err != nil {
		return r, err
	}
	var trained, ended consensus.Time
	c.Observe = func(at consensus.Time, _ consensus.Peer, ev consensus.Event, effects []consensus.Effect) {
		if _, ok := ev.(consensus.Trained); ok {
			trained = at
		}
		for _, e := range effects {
			if agreed, ok := e.(consensus.Agreed); ok && agreed.Complete {
				ended = at
				r.agreed++
			}
		}
	}
	if change != nil {
		change(&c)
	}
	network, err := sim.New(c)
	if err != nil {
		return r, err
	}
	alone := consensus.Second.Times(j.step * float64(j.steps))
	network.Run(consensus.Time(100 * alone))
	if err := network.Err(); err != nil {
		return r, err
	}
	if r.agreed < j.peers {
		return r, fmt.Errorf("%+v: only %d peers have agreed on a model", j, r.agreed)
	}
	r.speedup = float64(alone) / float64(ended)
	r.ending = float64(ended-trained) / float64(consensus.Second)
	return r, nil
}

func (j job) config() (sim.Config, error) {
	graph, err := topology.Generate(topology.Spec{Graph: "exponential", N: j.peers})
	c := sim.Config{
		Graph: graph, Seed: 1, Clock: true, Options: consensus.Options{Recipe: "trickle"},
		DryParams: j.params, DryBlock: j.trainer(),
		MixCost: passesPerMix / tasksPerExchange * fragment.DeviceCost * float64(j.params) / j.step,
	}
	step := consensus.Second.Times(j.step)
	for i := range j.peers {
		c.Peers = append(c.Peers, sim.Peer{
			Name: consensus.Peer(fmt.Sprintf("p%02d", i)), Step: step, Pace: func() consensus.Duration { return step },
			Link: sim.Link{Rate: j.mbit * 1e6, Latency: latency}, Limits: lifecycle.Limits{Steps: uint64(j.steps)},
		})
	}
	return c, err
}

// trainer reports random updates, of which all peers have a part in common.
func (j job) trainer() func(consensus.Train, *consensus.Trained) {
	own := seed.Stream(1, "own")
	return func(t consensus.Train, done *consensus.Trained) {
		done.Loss = 1
		done.Device = protocol.Device{Asynchronous: true, Readable: true}
		done.Course = consensus.Course{Follows: true, Rate: max(1-t.Clock.At(0)/float64(j.steps), 1e-9)}
		common := seed.Stream(t.Block, "common")
		for _, r := range t.Sample {
			for range r.Hi - r.Lo {
				update := math.Sqrt(similarity)*common.NormFloat64() + math.Sqrt(1-similarity)*own.NormFloat64()
				done.Change = append(done.Change, float32(update))
			}
		}
	}
}
