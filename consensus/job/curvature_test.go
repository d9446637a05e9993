package job

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/starling-ml/starling/vec"
)

// descent is noisy gradient descent on a loss with a curvature of 1. Its peers average after every step.
type descent struct {
	peers                int
	rate, momentum, skew float64
}

func (d descent) measure() *curvature {
	const size = 512
	random := rand.New(rand.NewPCG(1, 2))
	sample := SampleOf([]vec.Range{{Hi: size}})
	velocities := make([][size]float32, d.peers)
	x := make([]float32, size)
	c := &curvature{}
	for range 400 {
		start := slices.Clone(x)
		for peer := range velocities {
			v := velocities[peer][:]
			for i := range v {
				gradient := float64(start[i]) + random.NormFloat64() + d.skew*float64(2*(peer%2)-1)
				v[i] = float32(d.momentum*float64(v[i]) - d.rate*gradient)
			}
			vec.Axpy(x, 1/float32(d.peers), v)
		}
		c.add(move{start: start, change: velocities[0][:], steps: 1, rate: d.rate, gain: 1}, sample)
	}
	return c
}

func TestTheSharpnessIsTheRateTimesTheCurvature(t *testing.T) {
	for name, d := range map[string]descent{
		"a low rate":        {peers: 4, rate: 0.01},
		"a high rate":       {peers: 4, rate: 1},
		"many peers":        {peers: 8, rate: 0.4},
		"momentum":          {peers: 4, rate: 0.2, momentum: 0.9},
		"skewed data":       {peers: 4, rate: 0.01, skew: 1},
		"without exchanges": {peers: 1, rate: 0.5},
	} {
		want := d.rate / (1 + d.momentum)
		if got := d.measure().sharpness; math.Abs(got-want) > 0.03+0.15*want {
			t.Errorf("%s: sharpness %.3f, want %v", name, got, want)
		}
	}
}

func TestSharpnessAndRareExchangesLowerTheGain(t *testing.T) {
	for _, c := range []struct{ sharpness, interval, want float64 }{
		{0, 1, 4},
		{0.033, 1, 3.730},
		{0.033, 20, 2},
		{0.33, 0, 1},
	} {
		measured := curvature{bound: maxBound, sharpness: c.sharpness}
		if got := measured.gainOf(4, c.interval); math.Abs(got-c.want) > 0.001 {
			t.Errorf("%+v: %.3f", c, got)
		}
	}
}

func TestARateThatHasBeenSharpGetsNoGainUntilItChanges(t *testing.T) {
	for _, c := range []struct {
		name              string
		sharp             int // blocks
		changes, wantHeld bool
	}{
		{name: "a steady rate", sharp: fitWindow + 1, wantHeld: true},
		{name: "a sharp start", sharp: fitWindow},
		{name: "a new rate", sharp: fitWindow + 1, changes: true},
	} {
		measured := curvature{bound: 2, sharpness: fullSharpness}
		for range c.sharp {
			measured.add(move{steps: 1, rate: 1, gain: 1, isSteady: true}, nil)
		}
		measured.sharpness = 0
		for block := range 4 * recovery {
			measured.add(move{steps: 1, rate: 1, gain: 1, isSteady: block > 0 || !c.changes}, nil)
		}
		if gain := measured.gainOf(4, 1); (gain == 1) != c.wantHeld {
			t.Errorf("%s: the gain is %.2f", c.name, gain)
		}
	}
}

// addScaled adds blocks whose updates are multiples of the last one.
func addScaled(c *curvature, factors ...float32) {
	last := c.update
	for _, factor := range factors {
		change := vec.AddScaled(make([]float32, len(last)), factor, last)
		c.add(move{change: change, steps: 1, rate: 1, gain: 1}, SampleOf([]vec.Range{{Hi: len(last)}}))
	}
}

func TestOnlyALongReversalIsAnExplosion(t *testing.T) {
	for factor, want := range map[float32]bool{-1: false, 10: false, -10: true} {
		c := descent{peers: 4, rate: 0.01}.measure()
		if addScaled(c, factor); c.exploded != want {
			t.Errorf("factor %v: exploded is %v", factor, c.exploded)
		}
	}
}

func TestAnOscillationEndsTheGainWithinTwoSteps(t *testing.T) {
	c := descent{peers: 4, rate: 0.01}.measure()
	before := c.bound
	if addScaled(c, -1, 1); before < 4 || c.bound > 1 {
		t.Errorf("the bound goes from %.2f to %.2f", before, c.bound)
	}
}

func TestUnusableUpdatesLeaveTheMeasurementsFinite(t *testing.T) {
	for _, factor := range []float64{0, math.NaN(), math.Inf(1), 1e37, 1e-44} {
		c := descent{peers: 2, rate: 0.01}.measure()
		addScaled(c, float32(factor), float32(factor), 1, 1)
		if gain := c.gainOf(4, 1); !(gain > 0 && gain <= 4) {
			t.Errorf("factor %v: gain %v", factor, gain)
		}
	}
}
