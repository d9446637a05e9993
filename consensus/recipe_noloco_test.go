package consensus

import (
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/internal/test/property"
)

// The outer step is v = a v + b D, x += v. An exchange moves both x and v by b/2 times the difference.
func TestOuterStepOfAPair(t *testing.T) {
	o := Options{Recipe: "noloco", LocalSteps: 3, OuterRate: 0.5, OuterMoment: 0.25, RateCap: 1}
	m, err := New(Config{
		Self: "a", Members: peerNames(2), Graph: ring(2, 1), Params: []float32{0}, Options: o, Connected: []Peer{"b"},
	})
	if err != nil {
		t.Fatal(err)
	}
	train := func(at Time, block uint64, to float32) {
		m.Step(at, Trained{Block: block, Params: []float32{to}, Steps: 3})
	}
	at := func(when string, want, velocity float32) {
		t.Helper()
		if got := m.State().Vectors["velocity"]; m.Params()[0] != want || got[0] != velocity {
			t.Errorf("%s: slow weights %v, velocity %v, want %v and %v", when, m.Params(), got, want, velocity)
		}
	}
	m.Step(0, Wake{})
	train(1000, 1, 8)
	at("a block of 8", 4, 4) // b D
	m.Step(1100, Received{From: "b", Message: Estimate{Seq: 1, Answer: 1, Weight: 0.25, Params: []float32{20}}})
	at("an answer", 8, 8) // 0.25 (20-4)
	m.Step(1200, Received{From: "b", Message: Estimate{Seq: 2, Weight: requestWeight, Params: []float32{-8}}})
	at("a request", 4, 4)
	train(2000, 2, 4) // a zero update
	at("a zero update", 5, 1)
	if !slices.Equal(m.State().Vectors["velocity"], []float32{1}) {
		t.Errorf("saved velocity: %v", m.State().Vectors["velocity"])
	}
}

// Exchanges preserve the means of the slow weights and of the velocities. Without training, the mean of x + a/(1-a) v
// is therefore constant.
func TestExchangesKeepTheMeanOfSlowWeights(t *testing.T) {
	property.Check(t, func(r *rapid.T) {
		n, root := rapid.IntRange(2, 9).Draw(r, "peers"), rapid.Uint64().Draw(r, "seed")
		a := rapid.Float64Range(0.1, 0.9).Draw(r, "a")
		o := Options{Recipe: "noloco", LocalSteps: 2, RateCap: 1, OuterMoment: a}
		w := newNetwork(t, randomGraph(root, n), o, func(i int, c *Config) {
			spread(i, c)
			c.Seed = root
		})
		w.latency = delays(root, rapid.IntRange(1, 5000).Draw(r, "delay"))
		w.call(1, func() { w.sent = map[string]int{} })
		before := mean(w)
		w.last = 30
		w.run(1_000_000)
		after := mean(w)
		for _, m := range w.peers {
			for k, v := range m.State().Vectors["velocity"] {
				after[k] += a / (1 - a) * float64(v) / float64(n)
			}
		}
		if math.Abs(after[0]-before[0]) > 1e-3 || math.Abs(after[1]-before[1]) > 1e-3 {
			r.Fatalf("the mean goes from %v to %v", before, after)
		}
		if w.sent["Estimate"] < 2*n {
			r.Fatalf("%d estimates were sent in 30 blocks of %d peers", w.sent["Estimate"], n)
		}
	})
}

// Partners are uniform regardless of speed. Pairing only idle peers would form groups that never mix.
func TestPartnersAreDrawnWhateverTheirSpeed(t *testing.T) {
	w := newNetwork(t, ring(6, 2), Options{Recipe: "noloco", LocalSteps: 2}, nil)
	w.step = jitter(2, map[Peer]float64{"b": 6, "c": 6})
	requests := map[Peer]map[Peer]int{}
	w.check = func(p Peer, _ *Machine, _ Event, effects []Effect) {
		for _, e := range effects {
			if s, ok := e.(Send); ok && isRequest(s) {
				if requests[p] == nil {
					requests[p] = map[Peer]int{}
				}
				requests[p][s.To]++
			}
		}
	}
	w.run(2_000_000)
	for _, p := range w.names {
		sum := 0
		for _, n := range w.neighbours(p) {
			sum += requests[p][n]
		}
		for _, n := range w.neighbours(p) {
			share := float64(requests[p][n]) / float64(sum)
			if math.Abs(share-0.25) > 4*math.Sqrt(0.25*0.75/float64(sum)) {
				t.Errorf("%s asked %s in %.2f of its %d exchanges, want a quarter", p, n, share, sum)
			}
		}
	}
}

// As in the paper, outer momentum converges faster than pairwise averaging alone, with as few messages.
func TestOuterMomentumIsFaster(t *testing.T) {
	left := func(o Options) (gap float64, sent int) {
		w := newNetwork(t, ring(6, 1), o, nil)
		w.step = jitter(4, nil)
		points := map[Peer][]float32{}
		for _, p := range w.names {
			points[p] = []float32{10, -10}
		}
		w.learn = towards(0.005, points)
		w.run(240_000)
		return math.Abs(mean(w)[0] - 10), w.sent["Estimate"]
	}
	noloco, sent := left(Options{Recipe: "noloco"})
	pairs, same := left(Options{Recipe: "adpsgd", LocalSteps: 8})
	_, often := left(Options{Recipe: "adpsgd"})
	t.Logf("left: noloco %.3f, pairs alone %.3f; %d estimates, %d with blocks of a step", noloco, pairs, sent, often)
	if noloco > 0.8*pairs || sent > same*11/10 || sent > often/6 {
		t.Errorf("%.3f left, without momentum %.3f; %d estimates sent, %d, %d", noloco, pairs, sent, same, often)
	}
}

// Scaling updates by slowness removes most of the bias towards fast peers.
func TestNolocoKeepsTheOptimum(t *testing.T) {
	const slower = 2
	scaled := settledMean(t, Options{Recipe: "noloco", LocalSteps: 2}, slower)
	plain := settledMean(t, Options{Recipe: "noloco", LocalSteps: 2, RateCap: 1}, slower)
	t.Logf("scaled %.3f, plain %.3f", scaled, plain)
	if math.Abs(scaled-1) > 0.12 || plain > 0.7 {
		t.Errorf("settles at %.3f, without scaling at %.3f; the optimum is 1", scaled, plain)
	}
}

func TestDefaultsOfNoloco(t *testing.T) {
	got := compose(t, Options{Recipe: "noloco"}).Options
	want := Options{
		Recipe: "noloco", LocalSteps: 8, OuterRate: 0.7, OuterMoment: 0.5, RateCap: 2, TimeoutFactor: 20,
	}
	if got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
