package exchange

import (
	"fmt"
	"math"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

func TestProposedShareAndGain(t *testing.T) {
	for _, c := range []struct {
		name             string
		slowness         []float64 // the first neighbour is asked
		gap, share, gain float64
	}{
		{"equal", []float64{1}, 1, 0.5, 0},
		{"noise", []float64{1.15}, 1, 0.5, 0},
		{"equal and skewed", []float64{1}, 5, 0.5, 0},
		{"faster", []float64{0.25}, 1, 0.8, 0},
		{"slow in a pair", []float64{4}, 1, 1.0 / 9, 4},
		{"slow among four", []float64{4, 1, 1}, 1, 0.2, 4},
		{"three slow", []float64{4, 4, 4}, 1, 1.0 / 13, 4},
		{"beyond the cap", []float64{16, 1, 1}, 1, 1.0 / 17, 8},
		{"lower loss", []float64{4}, 0.5, 1.0 / 9, 4},
		{"skewed among four", []float64{4, 1, 1}, 3, 0.5, 4},
		{"skewed in a pair", []float64{4}, 3, 0.8, 1},
	} {
		s := newScript(t, c.slowness...)
		n := s.find(s.names[0])
		n.losses = losses{own: 1, theirs: c.gap}
		share, gain := s.propose(n)
		near(t, c.name+": share", float64(share), c.share)
		near(t, c.name+": gain", float64(gain), c.gain)
	}
}

func TestAHigherLossRaisesAStragglersWorthWithinTheBudget(t *testing.T) {
	for _, slowness := range []float64{1.3, 2, 5, 8, 100} {
		s := newScript(t, slowness)
		n, before := s.neighbours[0], float32(0)
		for gap := 0.5; gap < 6; gap *= 1.1 {
			n.losses = losses{own: 1, theirs: gap}
			share, gain := s.propose(n)
			worth := share / (1 - share) * gain
			if worth < 0.999*before || share*gain > 1 || float64(gain) > 1.001*min(slowness, 8) {
				t.Errorf("slowness %v, gap %.2f: share %v, gain %v, earlier worth %v", slowness, gap, share, gain, before)
			}
			before = worth
		}
	}
}

func TestEqualWeightsIgnoreSpeed(t *testing.T) {
	s := newScript(t, 4)
	s.config.EqualWeights = true
	if share, gain := s.propose(s.neighbours[0]); share != 0.5 || gain != 0 {
		t.Errorf("share %v, gain %v", share, gain)
	}
}

func TestTheAnsweringPeerSettlesTheTerms(t *testing.T) {
	for _, c := range []struct {
		name        string
		ask         protocol.Fragment
		behind      bool
		attackers   int
		share, gain float64
	}{
		{"as proposed", protocol.Fragment{Share: 0.2, Gain: 4}, false, 0, 0.8, 4},
		{"capped gain", protocol.Fragment{Share: 0.2, Gain: 1e9}, false, 0, 0.8, 8},
		{"asking peer behind", protocol.Fragment{Share: 0.2, Gain: 4, Behind: true}, false, 0, 0, 0},
		{"answering peer behind", protocol.Fragment{Share: 0.2, Gain: 4}, true, 0, 1, 0},
		{"both behind", protocol.Fragment{Share: 0.5, Behind: true}, true, 0, 0.5, 0},
		{"robust", protocol.Fragment{Gain: 8}, true, 1, 0.5, 0},
	} {
		s := newScript(t, 0.25)
		s.config.Attackers = c.attackers
		if c.behind {
			s.fallBehind(100)
		}
		share, gain := s.settle(&promise{from: s.neighbours[0], ask: c.ask})
		near(t, c.name+": share", float64(share), c.share)
		near(t, c.name+": gain", float64(gain), c.gain)
	}
}

func TestAStaleLossOnTheSameDataIsNoGap(t *testing.T) {
	const slowness = 10
	lossAt := func(step int) float32 { return float32(math.Exp(-float64(max(step, 0)) / 50)) }
	var l losses
	for step := range 300 {
		l.follow(lossAt(step), 2*slowness)
		if step%slowness == 0 {
			l.sample(lossAt(step - 2*slowness))
			within(t, "ratio", l.ratio(), 0.8, minGap)
		}
	}
}

func TestOnlyPositiveFiniteLossesAreCompared(t *testing.T) {
	for _, c := range []struct{ own, theirs, ratio float64 }{
		{1, 3, 3},
		{1, 0, 1},
		{0, 3, 1},
		{-1, -3, 1},
		{1, math.NaN(), 1},
		{1, math.Inf(1), 1},
	} {
		var l losses
		for range 100 {
			l.follow(float32(c.own), 1)
			l.sample(float32(c.theirs))
		}
		near(t, fmt.Sprint(c), l.ratio(), c.ratio)
	}
}
