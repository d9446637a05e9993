package policy

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/internal/fixture"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/seed"
)

// forecastOf returns the expected arrivals of neighbours whose intervals follow a distribution.
func forecastOf(neighbours int, stream *rand.Rand, draw func(*rand.Rand) float64) []protocol.Duration {
	c := engine.Config{Self: "a", Membership: fixture.Clique(neighbours + 1), Connected: fixture.Names(neighbours + 1)}
	m := engine.New(c, engine.Policy{})
	for n := range m.Live() {
		a := arrivalsOf(n)
		a.record(0)
		for range arrivalWindow {
			a.record(a.last + protocol.Time(1e6*draw(stream)))
		}
		a.last = 0
	}
	return expectedArrivals(m)
}

// distributions are the step time distributions of the papers.
var distributions = map[string]func(*rand.Rand) float64{
	"exponential": (*rand.Rand).ExpFloat64,
	"shifted":     func(r *rand.Rand) float64 { return 0.8 + 0.2*r.ExpFloat64() },
	"normal":      func(r *rand.Rand) float64 { return 1 + 0.1*r.NormFloat64() },
	"outliers": func(r *rand.Rand) float64 {
		x := 0.9 + 0.2*r.Float64()
		if r.IntN(10) == 0 {
			x *= 10
		}
		return x
	},
}

// With 16 workers and 20 samples of each, the paper's rule c = argmax c/E[T_(c)] gains nearly as much over waiting
// for all as the best fixed cutoff, measured on 20,000 draws.
func TestCutoffMatchesTheBestFixedQuorum(t *testing.T) {
	const workers = 16
	for name, want := range map[string]float64{"exponential": 3.36, "shifted": 1.10, "normal": 1.00, "outliers": 5.52} {
		expected := forecastOf(workers, seed.Stream(3, "law"), distributions[name])
		c := BestQuorum(0, expected, func(received int) float64 { return float64(received) })
		stream, sums := seed.Stream(9, name), make([]float64, workers)
		for range 20_000 {
			times := make([]float64, workers)
			for i := range times {
				times[i] = distributions[name](stream)
			}
			slices.Sort(times)
			for i, x := range times {
				sums[i] += x
			}
		}
		gained := float64(c) / sums[c-1] / (workers / sums[workers-1])
		t.Logf("%s: waits for %d, gain %.2f, best %.2f", name, c, gained, want)
		if gained < 0.9*want || gained > 1.05*want {
			t.Errorf("%s: waiting for %d gains %.2f, the best %.2f", name, c, gained, want)
		}
	}
}

// The order statistics of exp(1) are H_n - H_(n-c).
func TestForecastsAreOrderStatistics(t *testing.T) {
	const n = 8
	sums := make([]float64, n)
	const trials = 400
	stream := seed.Stream(3, "trials")
	for range trials {
		for i, d := range forecastOf(n, stream, distributions["exponential"]) {
			sums[i] += float64(d) / 1e6 / trials
		}
	}
	harmonic := 0.0
	for c := 1; c <= n; c++ {
		harmonic += 1 / float64(n-c+1)
		if math.Abs(sums[c-1]-harmonic) > 0.05*harmonic {
			t.Errorf("%d of %d are expected after %.3f, want %.3f", c, n, sums[c-1], harmonic)
		}
	}
}

// Silence is a censored observation. A silence longer than every interval is expected to last as long again.
func TestRemainingTimeGivenSilence(t *testing.T) {
	a := arrivals{seen: true, last: 100, intervals: []protocol.Duration{50, 200, 900}}
	for _, c := range []struct {
		now  protocol.Time
		want []protocol.Duration
	}{
		{100, []protocol.Duration{50, 200, 900}},
		{150, []protocol.Duration{150, 850}},
		{500, []protocol.Duration{500}},
		{1100, []protocol.Duration{1000}},
	} {
		if got := a.remaining(c.now); !slices.Equal(got, c.want) {
			t.Errorf("at %d: %v, want %v", c.now, got, c.want)
		}
	}
}

func TestBestQuorum(t *testing.T) {
	count := func(received int) float64 { return float64(received + 1) }
	for _, c := range []struct {
		spent protocol.Duration
		times []protocol.Duration
		value func(int) float64
		want  int
	}{
		{1000, []protocol.Duration{0, 0, 9000}, count, 2},                             // the third is not worth nine blocks
		{1000, []protocol.Duration{0, 100, 200}, count, 3},                            // all arrive soon
		{0, []protocol.Duration{0, 0}, count, 2},                                      // no division by zero
		{1000, []protocol.Duration{0, 0, 9000}, func(int) float64 { return -1 }, 3},   // no positive value
		{1000, []protocol.Duration{100, 200, 300}, func(int) float64 { return 1 }, 0}, // waiting gains nothing
		{1000, []protocol.Duration{0, 0, 0}, func(int) float64 { return 1 }, 3},       // waiting costs nothing
		{1000, []protocol.Duration{0, 0, 9000}, func(h int) float64 { return 1e9 }, 2},
	} {
		if got := BestQuorum(c.spent, c.times, c.value); got != c.want {
			t.Errorf("%d spent, arrivals %v: %d, want %d", c.spent, c.times, got, c.want)
		}
	}
}
