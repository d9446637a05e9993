package consensus

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/internal/test/property"
	"github.com/starling-ml/starling/topology"
)

// The references compute rounds from their definitions, without messages. The network's latency is 1 ns against steps
// of about 1 ms, so it is negligible.

// exponentialSteps returns exponentially distributed step times, shifted by a tenth of their mean.
func exponentialSteps(root uint64) func(p Peer, block uint64) Duration {
	return func(p Peer, block uint64) Duration {
		u := seed.Stream(root, "drawn", string(p), fmt.Sprint(block)).Float64()
		return Duration(1e6 * (0.1 - math.Log(1-u)))
	}
}

// closings runs a recipe and returns when each peer closed each round.
func closings(t *testing.T, g *topology.Graph, o Options, root uint64, until Time) map[Peer][]Time {
	w := newNetwork(t, g, o, nil)
	w.step = exponentialSteps(root)
	w.latency = func(Peer, Peer) Duration { return 1 }
	w.sending = 1
	all := map[Peer][]Time{}
	w.check = func(p Peer, _ *Machine, _ Event, effects []Effect) {
		for _, e := range effects {
			if mixed, ok := e.(Mixed); ok && !mixed.MidBlock {
				all[p] = append(all[p], w.now)
			}
		}
	}
	w.run(until)
	return all
}

// near fails unless got exceeds want by at most the latency of messages.
func near(r *rapid.T, what string, got, want Time) {
	if d := got - want; d < 0 || d > 5000 {
		r.Fatalf("%s: closed at %d, by definition at %d", what, got, want)
	}
}

// Closing times follow a max-plus recursion: over the neighbours for dpsgd, over all peers for barrier.
func TestLocalAndGlobalBarrierTimes(t *testing.T) {
	property.Check(t, func(r *rapid.T) {
		n, root := rapid.IntRange(2, 8).Draw(r, "peers"), rapid.Uint64().Draw(r, "seed")
		g := randomGraph(root, n)
		step := exponentialSteps(root)
		for _, recipe := range []string{"dpsgd", "barrier"} {
			got := closings(t, g, Options{Recipe: recipe}, root, 60_000_000)
			at := make([]Time, n)
			for round := range 10 {
				finished := make([]Time, n)
				for i := range finished {
					finished[i] = at[i] + Time(step(peerNames(n)[i], uint64(round+1)))
				}
				for i := range at {
					at[i] = finished[i]
					for j := range at {
						if recipe == "barrier" || g.Has(i, j) {
							at[i] = max(at[i], finished[j])
						}
					}
				}
				for i, p := range peerNames(n) {
					near(r, fmt.Sprintf("%s, %s, round %d", recipe, p, round), got[p][round], at[i])
				}
			}
		}
	})
}

// quorumReference implements quorum independently, with constant weights and no latency.
type quorumReference struct {
	g       *topology.Graph
	need    int
	x       [][]float64
	sent    [][]float64 // last published
	seq     []int
	used    [][]int // used[i][j]: seq of j's estimate when i mixed last
	finish  []Time
	block   []uint64
	waiting []bool
	mixes   []int
}

func newQuorumReference(g *topology.Graph, need int) *quorumReference {
	n := g.N()
	q := &quorumReference{
		g: g, need: need, x: make([][]float64, n), sent: make([][]float64, n), seq: make([]int, n),
		used: make([][]int, n), finish: make([]Time, n), block: make([]uint64, n), waiting: make([]bool, n),
		mixes: make([]int, n),
	}
	for i := range n {
		c := Config{}
		spread(i, &c)
		q.x[i] = []float64{float64(c.Params[0]), float64(c.Params[1])}
		q.used[i] = make([]int, n)
	}
	for i := range n {
		q.sent[i] = q.x[i]
	}
	return q
}

func (q *quorumReference) run(step func(Peer, uint64) Duration, until Time) {
	names := peerNames(q.g.N())
	for i := range q.finish {
		q.block[i] = 1
		q.finish[i] = Time(step(names[i], 1))
	}
	for {
		next := 0
		for i, at := range q.finish {
			if at < q.finish[next] {
				next = i
			}
		}
		now := q.finish[next]
		if now > until {
			return
		}
		q.finish[next] = Never
		q.sent[next] = slices.Clone(q.x[next])
		q.seq[next]++
		q.waiting[next] = true
		for i := range q.waiting {
			if q.waiting[i] && q.fresh(i) >= min(q.need, q.g.Degree(i)) {
				q.mix(i)
				q.block[i]++
				q.finish[i] = now + Time(step(names[i], q.block[i]))
			}
		}
	}
}

func (q *quorumReference) fresh(i int) int {
	count := 0
	for _, j := range q.g.Neighbours(i) {
		if q.seq[j] > q.used[i][j] {
			count++
		}
	}
	return count
}

func (q *quorumReference) mix(i int) {
	q.waiting[i] = false
	q.mixes[i]++
	mixed := slices.Clone(q.x[i])
	for _, j := range q.g.Neighbours(i) {
		for d := range mixed {
			mixed[d] += topology.Weight(q.g.Degree(i), q.g.Degree(j)) * (q.sent[j][d] - q.x[i][d])
		}
		q.used[i][j] = q.seq[j]
	}
	q.x[i] = mixed
}

func TestQuorumMatchesReference(t *testing.T) {
	property.Check(t, func(r *rapid.T) {
		n, root := rapid.IntRange(2, 8).Draw(r, "peers"), rapid.Uint64().Draw(r, "seed")
		need := rapid.IntRange(1, 3).Draw(r, "quorum")
		g := randomGraph(root, n)
		// A machine assumes that all peers start alike. Here they do not, so the test sets the initial replicas.
		reference := newQuorumReference(g, need)
		w := newNetwork(t, g, Options{Recipe: "quorum", Quorum: need, Weights: Constant}, spread)
		for _, m := range w.peers {
			for _, other := range m.engine.Neighbours() {
				other.Replica.Params = w.peers[other.Name].Params()
			}
		}
		w.step = exponentialSteps(root)
		w.latency = func(Peer, Peer) Duration { return 1 }
		w.run(15_000_000)
		reference.run(exponentialSteps(root), 15_000_000)
		for i, p := range w.names {
			if d := w.mixes[p] - reference.mixes[i]; d < -1 || d > 1 { // the run may end between the two mixes
				r.Fatalf("%s mixed %d times, the reference %d", p, w.mixes[p], reference.mixes[i])
			}
			for d, f := range w.peers[p].Params() {
				if math.Abs(float64(f)-reference.x[i][d]) > 0.02*(1+math.Abs(reference.x[i][d])) {
					r.Fatalf("%s is at %v, the reference at %v", p, w.peers[p].Params(), reference.x[i])
				}
			}
		}
	})
}
