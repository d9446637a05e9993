package storm

import (
	"context"
	"fmt"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/lifecycle"
	"github.com/starling-ml/starling/internal/batches/audit"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/testnet/sim"
	"github.com/starling-ml/starling/topology"
	"github.com/starling-ml/starling/vec"
)

// job is a network with the settings of a new run: its peers share a clock and end at its total. job_faults.go has the
// faults, job_run.go runs it, and job_checker.go has the invariants.
type job struct {
	config  sim.Config
	graph   string
	problem quadratic
	steps   []time.Duration // the mean step time, by vertex
	latency consensus.Duration
	faults  []jobFault  // in the order of their progress
	timer   *stepTimer  // nil unless the steps have a known time
	spoiled *audit.Span // the sums that a wrong peer has changed; nil if there is no such peer
}

// String describes the job for a trace.
func (j *job) String() string {
	return fmt.Sprintf("%s, graph %s, %+v, steps %v, latency %v, min peers %d, own weights %t, faults %v",
		j.config.Options.Recipe, j.graph, j.problem, j.steps, time.Duration(j.latency), j.config.MinPeers,
		j.config.Peers[0].Params != nil, j.faults)
}

// TryJob generates and runs the job of a seed. Every even seed has a fault in the last 5 % or during the ending.
func TryJob(root uint64) (Outcome, error) { return tryJob(context.Background(), root, nil) }

// The job of every accumulateEvery-th seed has micro-batches, which its peers may share.
const accumulateEvery = 11

// drawJob generates the job of a seed. The job holds random streams, so it can run only once.
func drawJob(root uint64) (*job, error) {
	d := generator{seed.Stream(root, "job")}
	options := consensus.Options{Recipe: pick(d, "auto", "trickle"), Compress: true, Batches: consensus.AutoBatches}
	if d.chance(0.15) {
		options.Recipe = pick(d, "weighted", "dpsgd")
	}
	j := &job{
		graph:   "exponential",
		problem: quadratic{size: fragmentValues, total: pick(d, 300, 400, 600), noise: pick(d, 0.3, 1, 10)},
		latency: d.duration(time.Millisecond, 50*time.Millisecond).Core(),
	}
	if d.chance(0.2) {
		j.graph = pick(d, "ring", "ring", "full")
	}
	if root%accumulateEvery == 0 {
		if !options.Fragmented() {
			options.Recipe = "auto"
		}
		j.problem.micro = pick(d, 4, 8, 1, 16)
		if j.problem.micro == 4 && root%3 == 1 { // too few for most numbers of peers
			j.problem.micro = 2
		}
		if j.problem.micro == 1 {
			j.problem.rows = 16
		}
	}
	if options.Fragmented() {
		j.problem.size *= 1 + d.IntN(3)
	}
	j.config = sim.Config{
		Options: options, Seed: root, Clock: true, Silence: failureTimeout,
		SaveEvery: pick(d, consensus.Second, 10*consensus.Second),
		Params:    j.problem.initial(seed.Stream(root, "weights")), Tensors: []vec.Range{{Hi: j.problem.size}},
	}
	d.jobPeers(j)
	generator{seed.Stream(root, "job", "faults")}.jobFaults(j)
	if d.chance(0.6) {
		j.config.MinPeers = j.founders()
	}
	var err error
	j.config.Graph, err = topology.Generate(topology.Spec{Graph: j.graph, N: len(j.config.Peers)})
	return j, err
}

// founders returns the number of peers that start at time zero.
func (j *job) founders() (count int) {
	for _, p := range j.config.Peers {
		if !p.Late {
			count++
		}
	}
	return count
}

// waitsForAll reports whether the recipe is meant to run at the pace of the slowest peer.
func (j *job) waitsForAll() bool {
	return j.config.Options.Recipe == "weighted" || j.config.Options.Recipe == "dpsgd"
}

// jobPeers draws the peers. One has the shortest step, and the others are up to 100 times slower.
func (d generator) jobPeers(j *job) {
	c := &j.config
	count := pick(d, 2, 2, 2, 3, 3, 3, 4, 4, 4, 5, 6, 7+d.IntN(4))
	fastest := d.IntN(count)
	shortest := d.duration(30*time.Millisecond, 300*time.Millisecond).Core()
	law := pick(d, steadyPace, steadyPace, exponentialPace, alternatingPace)
	unequal := d.chance(0.7)
	ownWeights := d.chance(0.6)
	if c.Options.Recipe == "weighted" {
		c.Samples = consensus.Samples{}
	}
	for i := range count {
		name := fmt.Sprint("p", i)
		step := shortest
		if unequal && i != fastest {
			step = shortest.Times(pick(d, 1, 1, 1.3, 2, 2, 4, 7, 20, 100))
		}
		p := sim.Peer{
			Name:    consensus.Peer(name),
			Trainer: newDescent(j.problem, seed.Stream(c.Seed, "learn", name)),
			Pace:    law(generator{seed.Stream(c.Seed, "pace", name)}, step),
			Link:    sim.Link{Latency: j.latency},
			Limits:  lifecycle.Limits{Steps: uint64(j.problem.total)},
		}
		if ownWeights {
			p.Params = j.problem.initial(seed.Stream(c.Seed, "weights", name))
		}
		if c.Samples != nil {
			c.Samples[p.Name] = pick[uint64](d, 1000, 1000, 2000)
		}
		c.Peers = append(c.Peers, p)
		j.steps = append(j.steps, time.Duration(step))
	}
}

// steadyPace returns step times within 2 % of the mean.
func steadyPace(d generator, mean consensus.Duration) func() consensus.Duration {
	return func() consensus.Duration { return mean.Times(0.98 + float64(0.04*d.Float64())) }
}

// exponentialPace returns step times with an exponential distribution.
func exponentialPace(d generator, mean consensus.Duration) func() consensus.Duration {
	return func() consensus.Duration { return 1 + mean.Times(-vec.Log(1-d.Float64())) }
}

// alternatingPace returns step times that change by a factor of three after every 20 steps.
func alternatingPace(d generator, mean consensus.Duration) func() consensus.Duration {
	const period = 40
	step := d.IntN(period)
	return func() consensus.Duration {
		step++
		if step%period < period/2 {
			return mean.Times(0.5)
		}
		return mean.Times(1.5)
	}
}
