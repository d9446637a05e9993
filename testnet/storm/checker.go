package storm

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/lifecycle"
	"github.com/starling-ml/starling/testnet"
	"github.com/starling-ml/starling/testnet/sim"
	"github.com/starling-ml/starling/vec"
)

// checker observes every event and checks the invariants.
type checker struct {
	*runner
	plan         *testnet.Plan
	peers        map[consensus.Peer]*peerState
	lastFault    consensus.Time
	longestBlock consensus.Duration
	longestWait  consensus.Duration
	settledAt    consensus.Time // when membership and training became stable; 0 before
	asymmetric   bool           // an estimate was lost or a link changed after settledAt
	pulled       bool           // an anchor moved an estimate after settledAt
}

// peerState is the checker's record of a peer.
type peerState struct {
	vertex   int
	paused   bool
	pausedAt consensus.Time
	stalling bool           // it runs a stalling attack
	began    consensus.Time // start of the current block
	waits    bool           // it has finished its block and not mixed yet
	since    consensus.Time // start of the wait
	values   []value        // since settledAt
}

// value is the estimate of a peer after a round.
type value struct {
	round  uint64
	params []float32
}

func newChecker(ctx context.Context, plan *testnet.Plan, observer sim.Observer) *checker {
	c := &checker{plan: plan, runner: newRunner(ctx, manifestBudget, observer), peers: map[consensus.Peer]*peerState{}}
	for vertex, m := range plan.Members {
		c.peers[consensus.Peer(m.Name)] = &peerState{vertex: vertex}
	}
	return c
}

// recordFault records a fault. Waits are measured from the latest one.
func (c *checker) recordFault(at consensus.Time, a testnet.Action) {
	c.lastFault = at
	p := c.peers[consensus.Peer(c.plan.Members[a.Peer].Name)]
	switch a.Do {
	case testnet.Pause:
		p.paused, p.pausedAt = true, at
	case testnet.Kill, testnet.Leave:
		p.paused, p.waits = false, false
	case testnet.Resume:
		if p.paused {
			p.began += at - p.pausedAt // the pause does not count as block time
		}
		p.paused = false
	}
}

// maxNorm bounds every estimate. The optima are within 1 of zero, and a step moves a tenth of the way.
const maxNorm = 50

func (c *checker) observe(at consensus.Time, self consensus.Peer, ev consensus.Event, effects []consensus.Effect) {
	p := c.peers[self]
	switch ev.(type) {
	case consensus.Trained:
		if !p.waits {
			p.waits, p.since = true, at
			c.longestBlock = max(c.longestBlock, consensus.Duration(at-p.began))
		}
	case consensus.SendFailed, consensus.Joined, consensus.Left: // an expelled peer reconnects after a minute
		c.asymmetric = c.asymmetric || c.settledAt > 0
	}
	for _, effect := range effects {
		switch e := effect.(type) {
		case consensus.Mixed:
			if !e.MidBlock && c.settledAt > 0 {
				p.values = append(p.values, value{e.Round, c.estimate(self)})
			}
		case consensus.Train:
			p.began, p.waits = at, false
			if !vec.Finite(e.Params) {
				c.failf("finite", "peer %s has an estimate of %v", self, e.Params)
			} else if norm := distance(e.Params, make([]float32, len(e.Params))); norm > maxNorm {
				c.failf("bounded", "peer %s has an estimate of %.3g", self, norm)
			}
		}
	}
}

// estimate returns the estimate of a running peer.
func (c *checker) estimate(of consensus.Peer) []float32 {
	return c.network.Live()[slices.Index(c.network.Running(), of)].Params()
}

// checkProgress detects peers that wait too long.
func (c *checker) checkProgress(n *sim.Network) {
	for _, name := range n.Running() { // a running block may be the longest so far
		if p := c.peers[name]; !p.waits && !p.paused {
			c.longestBlock = max(c.longestBlock, consensus.Duration(n.Now()-p.began))
		}
	}
	for _, name := range n.Running() {
		p := c.peers[name]
		if p.waits && !p.paused && !c.underStallingAttack() && n.Machine(name).Phase() < lifecycle.Finishing {
			since := max(p.since, c.lastFault)
			idle := consensus.Duration(n.Now() - since)
			c.longestWait = max(c.longestWait, idle)
			if idle > c.maxWait() {
				c.failf("stalled", "peer %s has waited since %s", name, formatTime(since))
			}
		}
	}
}

// checkQueues detects slices and maps that grow without bound.
func (c *checker) checkQueues(n *sim.Network) {
	members := len(c.plan.Members)
	for _, name := range n.Running() {
		if queue := findLargest(n.Machine(name)); queue.len > maxQueued+members*members {
			c.failf("queue", "%s of peer %s holds %d", queue.path, name, queue.len)
		}
	}
}

// maxQueued is the most that a machine buffers per neighbour.
const maxQueued = 64

// maxWait returns the longest legitimate wait after a fault: failure detection plus a chain of waiting peers.
func (c *checker) maxWait() consensus.Duration {
	if c.plan.Options.Schedule.Kind != "" { // a peer may have no partner for many rounds
		return 2*failureTimeout + 8*consensus.Duration(len(c.plan.Members)+4)*c.longestBlock
	}
	return 2*failureTimeout + consensus.Duration(len(c.plan.Members)+4)*2*c.longestBlock
}

// convergenceWindow returns the time in which disagreement must shrink during recovery.
func (c *checker) convergenceWindow() consensus.Time {
	return consensus.Time(40*consensus.Second + 200*c.longestBlock)
}

// disagreement returns the largest distance of a peer to the first of its component, with a description. It returns 0
// if all are within tolerance.
func (c *checker) disagreement(n *sim.Network) (gap float64, who string) {
	near := 0.05
	if c.plan.Options.Codec.Kind != vec.Dense {
		near = 0.2 // allow for compression error
	}
	machines, running := n.Live(), n.Running()
	for _, part := range c.components(running) {
		first := machines[part[0]].Params()
		for _, i := range part[1:] {
			if d := distance(first, machines[i].Params()); d > max(near, gap) {
				gap, who = d, fmt.Sprintf("peers %s and %s are %.2g apart", running[part[0]], running[i], d)
			}
		}
	}
	return gap, who
}

// components returns the connected components among the running peers, as indices into running.
func (c *checker) components(running []consensus.Peer) [][]int {
	place := map[int]int{}
	for i, name := range running {
		place[c.peers[name].vertex] = i
	}
	var parts [][]int
	for _, name := range running {
		start := c.peers[name].vertex
		if _, left := place[start]; !left {
			continue
		}
		part := []int{place[start]}
		delete(place, start)
		for queue := []int{start}; len(queue) > 0; queue = queue[1:] {
			for _, next := range c.plan.Graph.Neighbours(queue[0]) {
				if i, left := place[next]; left {
					part = append(part, i)
					delete(place, next)
					queue = append(queue, next)
				}
			}
		}
		parts = append(parts, part)
	}
	return parts
}

// checkMean checks that mixing preserves the mean estimate, between the first and last round that all peers completed
// during recovery. Recipes that mix estimates of different rounds do not preserve it. Pairwise and push-sum recipes do
// only if messages in flight are counted, which the tests of package consensus cover.
func (c *checker) checkMean() {
	// In lock-step recipes, a lost estimate or a new link makes the two ends of an edge move by different amounts. In
	// recipes that agree on edges, neither end moves.
	agree := c.plan.Options.Late != "" // only recipes that agree on edges have a policy for late peers
	if !c.plan.Options.KeepsMean() || c.asymmetric && !agree || c.pulled {
		return
	}
	first, last := uint64(0), uint64(math.MaxUint64)
	for _, p := range c.peers {
		if len(p.values) > 0 {
			first, last = max(first, p.values[0].round), min(last, p.values[len(p.values)-1].round)
		}
	}
	if first >= last {
		return
	}
	if moved := distance(c.mean(first), c.mean(last)); moved > meanTolerance {
		c.failf("mean", "it moved by %.2g between rounds %d and %d, without any training", moved, first, last)
	}
}

// meanTolerance allows for rounding and quantisation over thousands of rounds.
const meanTolerance = 1e-2

// mean returns the mean of all estimates after a round.
func (c *checker) mean(round uint64) []float32 {
	sum, count := make([]float32, numParams), 0
	for _, m := range c.plan.Members {
		values := c.peers[consensus.Peer(m.Name)].values
		next, _ := slices.BinarySearchFunc(values, round+1, func(v value, r uint64) int { return cmp.Compare(v.round, r) })
		if next > 0 {
			vec.Axpy(sum, 1, values[next-1].params)
			count++
		}
	}
	for i := range sum {
		sum[i] /= float32(max(count, 1))
	}
	return sum
}

// distance returns the maximum norm of x - y.
func distance(x, y []float32) float64 {
	most := 0.0
	for i := range x {
		most = max(most, math.Abs(float64(x[i]-y[i])))
	}
	return most
}
