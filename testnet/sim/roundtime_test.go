package sim_test

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/testnet/sim"
	"github.com/starling-ml/starling/topology"
)

// harmonic returns 1 + 1/2 + ... + 1/n.
func harmonic(n int) float64 {
	sum := 0.0
	for i := 1; i <= n; i++ {
		sum += 1 / float64(i)
	}
	return sum
}

// roundTime measures the mean duration of a round with exact links and nothing to train.
func roundTime(t *testing.T, l fixture, horizon float64) float64 {
	t.Helper()
	return horizon / rounds(l.run(t, horizon))
}

func within(t *testing.T, what string, got, want, tolerance float64) {
	t.Helper()
	t.Logf("%s: %.3f (expected %.3f)", what, got, want)
	if math.Abs(got-want) > tolerance*math.Abs(want) {
		t.Errorf("%s is %.4f, expected %.4f within %.0f %%", what, got, want, 100*tolerance)
	}
}

// The mean of the largest of N exponential times is the N-th harmonic number.
func TestBarrierRoundIsHarmonic(t *testing.T) {
	testkit.Numerical(t)
	for _, n := range []int{4, 10} {
		l := fixture{graph: circulant(n, 2), law: exponential, options: consensus.Options{Recipe: "barrier"}, seed: 1}
		within(t, "barrier round", roundTime(t, l, 8000), harmonic(n), 0.03)
	}
}

// The mean of the c-th smallest of N exponential times is H_N - H_(N-c). On a full graph, backup closes a round when
// the fastest peer has its quorum. (With a quorum below half, the remaining peers could close a separate round.)
func TestBackupRoundIsAnOrderStatistic(t *testing.T) {
	testkit.Study(t)
	const n = 8
	for fraction, c := range map[float64]int{0.5: 5, 0.75: 7, 1: 8} { // itself and ceil(fraction * 7)
		options := consensus.Options{Recipe: "backup", Mix: consensus.Mutual, Fraction: fraction, Late: consensus.Abort}
		l := fixture{graph: circulant(n, n), law: exponential, options: options, seed: 1}
		within(t, "backup round", roundTime(t, l, 4000), harmonic(n)-harmonic(n-c), 0.03)
	}
}

// roundCase is a row of the table of round times, relative to a global barrier.
type roundCase struct {
	name               string
	peers, edges       int
	law                law
	laws               map[int]law
	abort, carry, skip float64
}

// The durations of dybw's rounds relative to a global barrier, without message delay.
func TestDybwRoundTimes(t *testing.T) {
	testkit.Study(t)
	for _, c := range []roundCase{
		{"exp N=6", 6, 9, exponential, nil, .373, .689, .378},
		{"exp N=10", 10, 21, exponential, nil, .235, .558, .238},
		{"0.8+0.2exp N=6", 6, 9, shifted, nil, .760, .881, .560},
		{"0.8+0.2exp N=10", 10, 21, shifted, nil, .675, .812, .436},
		{"x10 N=6", 6, 9, tenfold, nil, .293, .697, .409},
		{"x10 N=10", 10, 21, tenfold, nil, .186, .519, .243},
		{"one x4 N=6", 6, 9, homogeneous, map[int]law{0: law(homogeneous).times(4)}, .402, 1, .219},
		{"spark N=6", 6, 9, spark, nil, .651, .840, .499},
		{"spark N=10", 10, 21, spark, nil, .537, .733, .359},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			c.check(t)
		})
	}
}

// check compares the table and the machines with the reference model on the path 0..N-1. The table was computed from
// that path, and it is the spanning tree of the machines.
func (c roundCase) check(t *testing.T) {
	l := fixture{graph: randomConnected(c.peers, c.edges, 1), law: c.law, laws: c.laws, seed: 1}
	l.slow = map[int]bool{0: c.laws != nil}
	var path []topology.Edge
	for i := 1; i < c.peers; i++ {
		path = append(path, topology.Edge{U: i - 1, V: i})
	}
	barrier := ideal{lab: l}.barrier()
	for late, want := range map[consensus.Late]float64{
		consensus.Abort: c.abort, consensus.Carry: c.carry, consensus.Skip: c.skip,
	} {
		within(t, string(late)+" on a path", ideal{l, path, late}.round()/barrier, want, 0.05)
		l.options = consensus.Options{Recipe: "dybw", Late: late}
		within(t, string(late)+" of the machines", roundTime(t, l, 2000), ideal{l, path, late}.round(), 0.05)
	}
}

// neighbourBarrier is a reference model of dpsgd without messages: a peer closes a round when it and all its neighbours
// have finished that round's step. It draws the same step times as the simulated peers, and returns for each peer how
// many rounds it has closed by each of the given times.
func neighbourBarrier(l fixture, times ...float64) [][]uint64 {
	n := l.graph.N()
	peers, neighbours, counts := make([]sim.Peer, n), make([][]int, n), make([][]uint64, n)
	for i := range n {
		peers[i], neighbours[i], counts[i] = l.peer(i), l.graph.Neighbours(i), make([]uint64, len(times))
	}
	closed, finished := make([]consensus.Duration, n), make([]consensus.Duration, n)
	for slices.Min(closed) <= units(slices.Max(times)) {
		for i, p := range peers {
			finished[i] = closed[i] + p.Pace()
		}
		for i := range n {
			closed[i] = finished[i]
			for _, j := range neighbours[i] {
				closed[i] = max(closed[i], finished[j])
			}
			for k, at := range times {
				if closed[i] <= units(at) {
					counts[i][k]++
				}
			}
		}
	}
	return counts
}

// throughput returns the mean rounds per unit of the reference model. The first rounds are excluded because the
// simultaneous start shortens them.
func throughput(l fixture) float64 {
	const from, to = 500, 10_500
	sum := uint64(0)
	for _, counts := range neighbourBarrier(l, from, to) {
		sum += counts[1] - counts[0]
	}
	return float64(sum) / float64(l.graph.N()) / (to - from)
}

// checkRoundsMatchReference checks that, at each unit of time, every machine has closed exactly as many rounds as in
// the reference model.
func checkRoundsMatchReference(t *testing.T, l fixture, horizon int) {
	t.Helper()
	times := make([]float64, horizon)
	for k := range times {
		times[k] = float64(k + 1)
	}
	want, network := neighbourBarrier(l, times...), l.build(t)
	for k, at := range times {
		network.Run(consensus.Time(units(at)))
		for i, m := range network.Live() {
			if m.Round() != want[i][k] {
				t.Fatalf("at time %g peer %d has closed %d rounds, want %d", at, i, m.Round(), want[i][k])
			}
		}
	}
}

// Rounds per unit of time of plain D-PSGD on circulant graphs of 100 peers. The machines follow the reference model
// exactly, so the long runs that a precise mean needs use only the model.
func TestCirculantThroughput(t *testing.T) {
	testkit.Study(t)
	for _, c := range []struct {
		name       string
		law        law
		throughput map[int]float64 // by degree
	}{
		{"exp", exponential, map[int]float64{2: .424, 4: .353, 8: .296, 20: .243, 50: .207, 99: .193}},
		{"uniform", uniform, map[int]float64{2: .613, 4: .567, 8: .538, 20: .517, 50: .508, 99: .505}},
		{"pareto", pareto, map[int]float64{2: .277, 4: .218, 8: .175, 20: .129, 50: .106, 99: .098}},
		{"spark", spark, map[int]float64{2: .662, 4: .588, 8: .522, 20: .442, 50: .383, 99: .361}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			for degree, want := range c.throughput {
				l := fixture{graph: circulant(100, degree), law: c.law, options: consensus.Options{Recipe: "dpsgd"}, seed: 2}
				tolerance := 0.03
				if degree > 8 && c.name == "pareto" { // a few very long steps dominate the mean
					tolerance = 0.05
				}
				within(t, fmt.Sprint("throughput at degree ", degree), throughput(l), want, tolerance)
				rounds := 3 + 200/degree // a round costs the square of the degree
				checkRoundsMatchReference(t, l, int(float64(rounds)/want))
			}
		})
	}
}
