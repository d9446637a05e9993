package storm

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/testnet"
	"github.com/starling-ml/starling/testnet/sim"
	"github.com/starling-ml/starling/vec"
)

// watch sees every event at every peer and holds the network to its promises.
type watch struct {
	plan      *testnet.Plan
	told      sim.Observer // is told first; nil: nobody is
	network   *sim.Network
	findings  []Finding
	peers     map[consensus.Peer]*observed
	quiet     consensus.Time     // when the last fault happened
	block     consensus.Duration // the longest so far
	longest   consensus.Duration
	settledAt consensus.Time // from when everybody knows who is there; 0: not yet
	uneven    bool           // since then an estimate was lost, or a link has changed
	instant   consensus.Time // of the last event
	crowd     int            // of events in that instant
}

// observed is what the watch knows of a peer.
type observed struct {
	vertex int
	paused bool
	halted consensus.Time // since when it is paused
	mute   bool           // it keeps others waiting on purpose
	began  consensus.Time // of the block under way
	waits  bool           // it has finished its block and not mixed yet
	since  consensus.Time // since when it waits
	values []value        // since everybody knows who is there
}

// value is the estimate of a peer after a round.
type value struct {
	round  uint64
	params []float32
}

func newWatch(plan *testnet.Plan, told sim.Observer) *watch {
	w := &watch{plan: plan, told: told, peers: map[consensus.Peer]*observed{}}
	for vertex, m := range plan.Members {
		w.peers[consensus.Peer(m.Name)] = &observed{vertex: vertex}
	}
	return w
}

func (w *watch) fine() bool { return len(w.findings) == 0 }

func (w *watch) find(rule, format string, args ...any) {
	if w.fine() {
		w.findings = append(w.findings, Finding{Rule: rule, Text: fmt.Sprintf(format, args...)})
	}
}

// disturbed takes note of a fault: nobody is blamed for a wait that began before it.
func (w *watch) disturbed(at consensus.Time, a testnet.Action) {
	w.quiet = at
	p := w.peers[consensus.Peer(w.plan.Members[a.Peer].Name)]
	switch a.Do {
	case testnet.Pause:
		p.paused, p.halted = true, at
	case testnet.Kill, testnet.Leave:
		p.paused, p.waits = false, false
	case testnet.Resume:
		if p.paused {
			p.began += at - p.halted // its block is no longer for it
		}
		p.paused = false
	}
}

// crowded is how many events no instant has, not even among those who flood each other.
const crowded = 3_000_000

// count finds peers that keep each other, or themselves, busy while no time goes by.
func (w *watch) count(at consensus.Time, self consensus.Peer, ev consensus.Event) {
	if at != w.instant {
		w.instant, w.crowd = at, 0
	}
	if w.crowd++; w.crowd > crowded {
		w.find("busy", "peer %s is given %T again and again at %s", self, ev, clock(at))
		w.network.Stop()
	}
}

// largest is what no estimate exceeds: centres are at most 1 from 0, and steps a tenth of the way.
const largest = 50

func (w *watch) observe(at consensus.Time, self consensus.Peer, ev consensus.Event, effects []consensus.Effect) {
	if w.told != nil {
		w.told(at, self, ev, effects)
	}
	w.count(at, self, ev)
	p := w.peers[self]
	switch ev.(type) {
	case consensus.Trained:
		if !p.waits {
			p.waits, p.since = true, at
			w.block = max(w.block, consensus.Duration(at-p.began))
		}
	case consensus.SendFailed, consensus.Joined, consensus.Left: // who exploded is let in again after a minute
		w.uneven = w.uneven || w.settledAt > 0
	}
	for _, effect := range effects {
		switch e := effect.(type) {
		case consensus.Mixed:
			if !e.MidBlock && w.settledAt > 0 {
				p.values = append(p.values, value{e.Round, w.estimate(self)})
			}
		case consensus.Train:
			p.began, p.waits = at, false
			if !vec.Finite(e.Params) {
				w.find("finite", "peer %s has an estimate of %v at %s", self, e.Params, clock(at))
			} else if norm := distance(e.Params, make([]float32, len(e.Params))); norm > largest {
				w.find("bounded", "peer %s has an estimate of %.3g at %s", self, norm, clock(at))
			}
		}
	}
}

// estimate returns that of a running peer.
func (w *watch) estimate(of consensus.Peer) []float32 {
	return w.network.Live()[slices.Index(w.network.Running(), of)].Params()
}

// look looks at all peers at once.
func (w *watch) look(n *sim.Network) {
	for _, name := range n.Running() { // a block under way may be longer than all before it
		if p := w.peers[name]; !p.waits && !p.paused {
			w.block = max(w.block, consensus.Duration(n.Now()-p.began))
		}
	}
	for _, name := range n.Running() {
		p := w.peers[name]
		if p.waits && !p.paused && !w.muted() {
			since := max(p.since, w.quiet)
			idle := consensus.Duration(n.Now() - since)
			w.longest = max(w.longest, idle)
			if idle > w.bound() {
				w.find("stalled", "peer %s waits since %s, at %s", name, clock(since), clock(n.Now()))
			}
		}
	}
}

// measure looks for lists that grow.
func (w *watch) measure(n *sim.Network) {
	members, machines := len(w.plan.Members), n.Live()
	for i, name := range n.Running() {
		if queue := measure(machines[i]); queue.len > mostQueued+members*members {
			w.find("queue", "%s of peer %s holds %d at %s", queue.path, name, queue.len, clock(n.Now()))
		}
	}
}

// mostQueued is the limit of what a machine keeps of one neighbour.
const mostQueued = 64

// bound is how long a running peer may close no round when nothing new happens: until the dead are missed,
// and then what a chain of waiting peers takes.
func (w *watch) bound() consensus.Duration {
	if w.plan.Options.Schedule.Kind != "" { // a peer may have no mate for many rounds
		return 2*silence + 8*consensus.Duration(len(w.plan.Members)+4)*w.block
	}
	return 2*silence + consensus.Duration(len(w.plan.Members)+4)*2*w.block
}

// patience is how long peers may take to come closer to each other once nothing happens any more.
func (w *watch) patience() consensus.Time {
	return consensus.Time(40*consensus.Second + 200*w.block)
}

// apart says how far from another peer of its component the one is that disagrees most, and who; 0 when all agree.
func (w *watch) apart(n *sim.Network) (gap float64, who string) {
	near := 0.05
	if w.plan.Options.Codec.Kind != vec.Dense {
		near = 0.2 // what short frames leave out
	}
	machines, running := n.Live(), n.Running()
	for _, part := range w.parts(running) {
		first := machines[part[0]].Params()
		for _, i := range part[1:] {
			if d := distance(first, machines[i].Params()); d > max(near, gap) {
				gap, who = d, fmt.Sprintf("peers %s and %s are %.2g apart", running[part[0]], running[i], d)
			}
		}
	}
	return gap, who
}

// parts returns the components of the graph among running peers, as indices of the list.
func (w *watch) parts(running []consensus.Peer) [][]int {
	place := map[int]int{}
	for i, name := range running {
		place[w.peers[name].vertex] = i
	}
	var parts [][]int
	for _, name := range running {
		start := w.peers[name].vertex
		if _, left := place[start]; !left {
			continue
		}
		part := []int{place[start]}
		delete(place, start)
		for queue := []int{start}; len(queue) > 0; queue = queue[1:] {
			for _, next := range w.plan.Graph.Neighbours(queue[0]) {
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

// checkMean compares the mean of all estimates after the first and after the last round that everybody has
// closed in the calm. Recipes that mix the newest estimates, of whatever round, do not keep it. Pairs (adpsgd, noloco)
// and masses (sgp) keep it together with what is on its way, which only the tests of the core can count.
func (w *watch) checkMean() {
	// Where rounds are in step, a neighbour whose estimate was lost is mixed with its next one, and the ends of a new link
	// count it from different rounds on: they move by different amounts. Where they agree on edges, neither moves.
	agree := w.plan.Options.Late != "" // only recipes that agree on edges have a policy for late peers
	if !w.plan.Options.KeepsMean() || w.uneven && !agree {
		return
	}
	first, last := uint64(0), uint64(math.MaxUint64)
	for _, p := range w.peers {
		if len(p.values) > 0 {
			first, last = max(first, p.values[0].round), min(last, p.values[len(p.values)-1].round)
		}
	}
	if first >= last {
		return
	}
	if moved := distance(w.mean(first), w.mean(last)); moved > keptMean {
		w.find("mean", "it moved by %.2g between rounds %d and %d, in which nobody learned anything", moved, first, last)
	}
}

// keptMean is what rounding, that of short codecs too, may do to a mean over thousands of rounds.
const keptMean = 1e-2

// mean is the mean of all estimates after a round.
func (w *watch) mean(round uint64) []float32 {
	sum, count := make([]float32, size), 0
	for _, m := range w.plan.Members {
		values := w.peers[consensus.Peer(m.Name)].values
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

// distance is the largest difference of two parameters.
func distance(x, y []float32) float64 {
	most := 0.0
	for i := range x {
		most = max(most, math.Abs(float64(x[i]-y[i])))
	}
	return most
}
