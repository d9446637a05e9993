package job

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

func TestGain(t *testing.T) {
	// The values were computed independently from the formula in docs/lab/ALGORITHMS.md.
	for _, c := range []struct{ peers, interval, similarity, decay, want float64 }{
		{8, 1, 0, 1, 5.164},
		{8, 8, 0, 1, 2.961},
		{8, 8, 0.1, 1, 2.864},
		{8, 8, -0.25, 1, 2.054},
		{8, 32, 0, 0.25, 3.074},
		{2.6, 8, 0, 1, 2.071},
		{1, 1, 0, 1, 1},
		{8, 1, 0.5, 0, 1},
		{8, 1, -0.5, 0, 1},
		{8, 1, 0, 0, 8},
	} {
		got := gainFor(c.peers, redundancy(c.interval, c.similarity, c.decay))
		if math.Abs(got-c.want) > 0.001 {
			t.Errorf("%+v: %.3f", c, got)
		}
	}
}

func TestTheSampleLiesInTheTensors(t *testing.T) {
	for _, tensors := range [][]vec.Range{
		{{Hi: 1}},
		{{Hi: 100}, {Lo: 101, Hi: 101}, {Lo: 102, Hi: 300}},
		{{Lo: 5, Hi: 1e6}, {Lo: 2e6, Hi: 9e8}},
	} {
		sample, size, all, last := SampleOf(tensors), 0, 0, 0
		for _, r := range sample {
			within := slices.ContainsFunc(tensors, func(t vec.Range) bool { return t.Lo <= r.Lo && r.Hi <= t.Hi })
			if !within || r.Lo < last {
				t.Errorf("%v: range %v", tensors, r)
			}
			size, last = size+r.Hi-r.Lo, r.Hi
		}
		for _, r := range tensors {
			all += r.Hi - r.Lo
		}
		if size != min(all, sampleRuns*runLength) {
			t.Errorf("%v: %d values", tensors, size)
		}
	}
}

// sketchOf returns the sketch of one update of 4,096 values.
func sketchOf(value func(i int) float64) []byte {
	s, change := newSketch(SampleOf([]vec.Range{{Hi: 4096}})), make([]float32, 4096)
	for i := range change {
		change[i] = float32(value(i))
	}
	s.add(change, 1, 1)
	return s.latest
}

func TestASketchKeepsTheCosine(t *testing.T) {
	random, common := rand.New(rand.NewPCG(1, 2)), make([]float64, 4096)
	for i := range common {
		common[i] = 1 + random.NormFloat64() // the mean must not add up in the sums
	}
	for _, want := range []float64{0, 0.3, 0.9} {
		update := func(i int) float64 { return math.Sqrt(want/2)*common[i] + math.Sqrt(1-want)*random.NormFloat64() }
		if got := cosine(sketchOf(update), sketchOf(update)); math.Abs(got-want) > 3/math.Sqrt(protocol.SketchSize) {
			t.Errorf("cosine %.2f, want %.2f", got, want)
		}
	}
}

func TestRunningStatisticsDoNotDominateASketch(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	update := func(i int) float64 {
		if i < runLength {
			return 1000
		}
		return random.NormFloat64()
	}
	if got := cosine(sketchOf(update), sketchOf(update)); got > 0.35 {
		t.Errorf("cosine %.2f", got)
	}
}

func TestUnusableUpdatesGiveNoSketch(t *testing.T) {
	for _, v := range []float64{0, math.NaN(), math.Inf(1)} {
		if s := sketchOf(func(int) float64 { return v }); s != nil {
			t.Errorf("%v gives a sketch", v)
		}
	}
}

func TestNoiseIsNoJumpOfTheLoss(t *testing.T) {
	for seed := range uint64(20) {
		random, w := rand.New(rand.NewPCG(seed, 0)), lossWatch{}
		for step := range 3000 {
			level := 0.05 + 2*math.Exp(-float64(step)/100)
			if w.add(level*random.ExpFloat64(), 1); w.alarm > 0 {
				t.Fatalf("seed %d: an alarm at step %d", seed, step)
			}
		}
		for range 4 {
			w.add(3, 1)
		}
		if w.alarm != 1 {
			t.Errorf("seed %d: no alarm after a jump", seed)
		}
	}
}

// allowing returns a peer whose own measurements allow a gain of about 2 among three.
func allowing(attackers int, gains ...float32) *Job {
	j := among(1, 1)
	j.config.Attackers = attackers
	j.Rewind(16 * startSteps)
	for i, n := range j.neighbours {
		n.report.Gain, n.cosine, n.covered = gains[i], 0.25, 1
	}
	return j
}

func TestPeersShareTheirGains(t *testing.T) {
	own := allowing(0, 0, 0).allowedGain(3)
	for _, c := range []struct {
		attackers int
		theirs    []float32
		want      float64
	}{
		{0, []float32{0, 0}, own},
		{0, []float32{1, 3}, (own + 4) / 3},
		{0, []float32{1, 1000}, (own + 4) / 3}, // no gain exceeds the number of peers
		{1, []float32{1, 1000}, (2*own + 1) / 3},
	} {
		if clock, _ := allowing(c.attackers, c.theirs...).Begin(1); !near(clock.Gain, c.want) || own < 1.9 {
			t.Errorf("%+v: %.3f", c, clock.Gain)
		}
	}
}

func TestOneNeighbourCannotLowerTheSimilarity(t *testing.T) {
	j := allowing(0, 0, 0)
	if j.neighbours[0].cosine = 0; j.Similarity() != 0.25 {
		t.Errorf("similarity %v", j.Similarity())
	}
}

func TestTheGainGrowsAsTheScheduleDecays(t *testing.T) {
	j := allowing(0, 0, 0)
	atPeak := j.allowedGain(3)
	if j.course.Rate /= 100; j.allowedGain(3) <= atPeak {
		t.Errorf("%.3f after %.3f", j.allowedGain(3), atPeak)
	}
}

func TestNoGainAfterADivergence(t *testing.T) {
	j := allowing(0, 3, 3)
	j.Diverged()
	if clock, _ := j.Begin(1); clock.Gain != 1 {
		t.Errorf("%+v", clock)
	}
}

func TestNoGainWithoutExchanges(t *testing.T) {
	j := allowing(0, 0, 0)
	for range driftBudget {
		train(j, following)
		for _, n := range j.neighbours {
			n.stepped = j.now
		}
	}
	if clock, _ := j.Begin(1); clock.Gain != 1 || !near(j.peers(), 3) {
		t.Errorf("%+v among %.1f peers", clock, j.peers())
	}
}
