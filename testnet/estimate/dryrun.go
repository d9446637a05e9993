package estimate

import (
	"errors"
	"sort"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/testnet"
	"github.com/starling-ml/starling/testnet/sim"
	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/wire"
)

// A dry run is limited by work, the number of events and effects, and not by wall time, so that its result is the
// same on every machine. Rounds are means over peers.
const (
	minWork   = 50_000    // every run does this much, which averages out the noise of small networks
	softLimit = 1_500_000 // a run stops here even if it is not steady, provided it has minRounds
	hardLimit = 5_000_000 // a run fails here

	minRounds    = 3
	steadyRounds = 30 // plus roundsPerHop for each hop across the graph
	roundsPerHop = 4  // the delay that a straggler causes spreads by at most one hop per round

	sparseDegree = 4                       // softLimit shrinks above this degree, where events cost more
	stepsPerWork = 16                      // drawing a step time is much cheaper than handling an event
	maxTime      = consensus.Time(1 << 60) // keeps the virtual clock from overflowing
)

var errTooLarge = errors.New("a round has too many messages or takes too long for an estimate; " +
	"use fewer peers or a sparser graph, or simulate it in full with testnet run in place of estimate")

// counters are cumulative figures of one peer, or their sums over peers. Times are in seconds.
type counters struct {
	elapsed, compute               float64
	rounds, steps, messages, bytes float64
}

// addInterval adds what happened between two snapshots.
func (c *counters) addInterval(from, to counters) {
	c.elapsed += to.elapsed - from.elapsed
	c.compute += to.compute - from.compute
	c.rounds += to.rounds - from.rounds
	c.steps += to.steps - from.steps
	c.messages += to.messages - from.messages
	c.bytes += to.bytes - from.bytes
}

// peerTrace records one peer.
type peerTrace struct {
	counters
	blockStart consensus.Time
	snapshots  []counters // at the start and after each round
}

// dryRun is a simulation without trainers.
type dryRun struct {
	network *sim.Network
	size    func(consensus.Estimate) int
	traces  map[consensus.Peer]*peerTrace

	work, rounds int // of all peers
	steady       int // rounds per peer after which the run counts as steady
	softLimit    int
}

// simulate runs plan without its schedule and without training, and returns the steady-state sums over all peers.
func (w workload) simulate(plan testnet.Plan) (counters, error) {
	plan.Actions = nil
	plan.Stop.Steps = 0 // peers that reach their total would idle until maxTime
	peers, err := plan.Simulated(func(int) (none train.Trainer, _ error) { return none, nil })
	if err != nil {
		return counters{}, err
	}
	r := &dryRun{
		size: w.messageSize(plan.Options.Codec), traces: map[consensus.Peer]*peerTrace{},
		steady:    steadyRounds + roundsPerHop*plan.Graph.Eccentricity(0), // at least half the diameter
		softLimit: softLimit * sparseDegree / max(sparseDegree, 2*len(plan.Graph.Edges())/len(peers)),
	}
	for _, p := range peers {
		r.traces[p.Name] = &peerTrace{snapshots: []counters{{}}}
	}
	config := sim.Config{
		Peers: peers, Graph: plan.Graph, Params: make([]float32, simulatedParams), Options: plan.Options,
		Seed: plan.Seed, Pool: w.pool, MessageSize: r.size, MixCost: plan.MixCost, Observe: r.observe,
	}
	if selected := consensus.Select(plan.Options, w.params); selected.Fragmented() {
		config.Options, config.Params, config.DryParams = selected, nil, w.params
	}
	if 2*len(plan.Graph.Edges())*len(peers) > maxFloodCopies {
		config.Filter = newFloodFilter(len(peers)).apply
	}
	if r.network, err = sim.New(config); err != nil {
		return counters{}, err
	}
	r.network.Run(maxTime)
	if err := r.network.Err(); err != nil {
		return counters{}, err
	}
	sum := r.steadyState(peers)
	if r.rounds < len(peers) || sum.rounds == 0 {
		return counters{}, errTooLarge
	}
	return sum, nil
}

func (r *dryRun) observe(at consensus.Time, self consensus.Peer, ev consensus.Event, effects []consensus.Effect) {
	p := r.traces[self]
	if done, ok := ev.(consensus.Trained); ok {
		p.steps += float64(done.Steps)
		p.compute += testnet.Seconds(at - p.blockStart)
	}
	for _, effect := range effects {
		switch e := effect.(type) {
		case consensus.Train:
			p.blockStart = at
			r.work += e.Steps / stepsPerWork
		case consensus.CancelTrain:
			p.compute += testnet.Seconds(at - p.blockStart)
		case consensus.Send:
			if estimate, ok := e.Message.(consensus.Estimate); ok {
				p.messages++
				p.bytes += float64(r.size(estimate))
			} else if _, bulk := consensus.Bulk(e.Message); bulk {
				p.messages++
				p.bytes += float64(wire.BulkSize(e.Message))
			}
		case consensus.Mixed:
			if !e.MidBlock {
				r.rounds++
				p.rounds++
				p.elapsed = testnet.Seconds(at)
				p.snapshots = append(p.snapshots, p.counters)
			}
		}
	}
	r.work += 1 + len(effects)
	rounds := r.rounds / len(r.traces)
	if r.work >= minWork && rounds >= r.steady || r.work >= r.softLimit && rounds >= minRounds || r.work >= hardLimit {
		r.network.Stop()
	}
}

// steadyState sums the rounds that ended after the first quarter of the run. It counts whole rounds only, so the
// result is exact when all rounds are equally long.
func (r *dryRun) steadyState(peers []sim.Peer) (sum counters) {
	end, warmUp := testnet.Seconds(r.network.Now()), testnet.Seconds(r.network.Now()/4)
	for _, p := range peers {
		s := r.traces[p.Name].snapshots
		first := sort.Search(len(s), func(i int) bool { return s[i].elapsed > warmUp })
		if first == len(s) { // a straggler that spent all that time on one block
			sum.addInterval(counters{}, counters{elapsed: end - warmUp, compute: end - warmUp})
			continue
		}
		sum.addInterval(s[first-1], s[len(s)-1])
	}
	return sum
}
