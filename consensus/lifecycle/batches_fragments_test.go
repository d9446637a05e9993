package lifecycle_test

import (
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/vec"
)

const fragmentedSize = 5 * vec.LatticeValues

func inFiveFragments(r *run) { r.config.Params = slices.Repeat([]float32{1}, fragmentedSize) }

// onBlock calls see for each block that a peer begins.
func onBlock(see func(consensus.Peer, consensus.Train)) func(*run) {
	return func(r *run) {
		observe := r.config.Observe
		r.config.Observe = func(at consensus.Time, self consensus.Peer, ev consensus.Event, effects []consensus.Effect) {
			observe(at, self, ev, effects)
			for _, effect := range effects {
				if block, ok := effect.(consensus.Train); ok {
					see(self, block)
				}
			}
		}
	}
}

// The 4-bit codes add a few percent to the variance of a step, and so about 15 % to its deviation.
func TestSharedSGDInFragmentsFollowsTheLoneRun(t *testing.T) {
	for s := range testkit.Scale[uint64](3, 7) {
		random := seed.Stream(s, "speeds")
		speeds := make([]float64, 2+s)
		sum := 0.0
		for i := range speeds {
			speeds[i] = 0.6 + 0.4*random.Float64()
			sum += speeds[i]
		}
		r := newSharedRun(t, "trickle", 4*len(speeds), speeds, inFiveFragments)
		sooner := r.finish()
		r.requireOneModel()
		missed, repeated := r.inexact()
		if d := r.divisions["p0"]; missed+repeated > 0 || d.Inexact || r.deviation() > 0.2 || sooner < 0.75*sum {
			t.Errorf("seed %d: %d missed, %d repeated, deviation %v, %.2f times sooner, %+v",
				s, missed, repeated, r.deviation(), sooner, d)
		}
	}
}

func TestFragmentsAreAveragedBeforeTheNextStep(t *testing.T) {
	for _, peers := range []int{2, 3, 4, 7} {
		const step = 20
		var before []float32
		models := map[consensus.Peer][]float32{}
		r := newSharedRun(t, "trickle", 8, equal(peers), inFiveFragments, onBlock(func(p consensus.Peer, b consensus.Train) {
			switch b.Clock.Position {
			case step - 1:
				before = b.Params
			case step:
				models[p] = b.Params
			}
		}))
		r.runSteps(step)
		// Without an exchange, two of n peers would be sqrt(2n) times as far apart as their mean moves by its noise.
		moved := vec.Distance(before, models["p0"])
		for i := range peers {
			if apart := vec.Distance(models[peerName(i)], models["p0"]); apart >= moved {
				t.Errorf("peer %d of %d is %v from the first, after a step of %v", i, peers, apart, moved)
			}
		}
	}
}

func TestAFaultWithinTheAverageOfFragmentsCostsFewSteps(t *testing.T) {
	for s := range testkit.Scale[uint64](4, 12) {
		random := seed.Stream(s, "fault")
		// The average takes about a quarter of each step.
		r := newSharedRun(t, "trickle", 12, equal(4), inFiveFragments, withLatency(stepTime/100))
		at := 22 + random.Float64()
		r.runSteps(at)
		r.Pause("p2")
		r.runSteps(at + 2*random.Float64())
		r.Resume("p2")
		r.runSteps(at + 8)
		missed := 0
		for index := range r.micro {
			missed += max(1-r.trained[[2]int{int(r.Machine("p0").Position()) - 2, index}], 0)
		}
		_, repeated := r.inexact()
		if d := r.divisions["p2"]; d.Peers != 4 || d.Inexact || missed > 0 || repeated > 3*r.micro {
			t.Errorf("seed %d: %d micro-batches missed in a late step, %d repeated in all, %+v", s, missed, repeated, d)
		}
	}
}

func TestLostFragmentsDoNotEndSharing(t *testing.T) {
	inexact := 0
	lossy := func(r *run) { r.config.Peers[1].Link.Loss = 0.02 }
	count := func(_ consensus.Peer, b consensus.Train) {
		if b.Division.Inexact && b.Clock.Position > 10 {
			inexact++
		}
	}
	r := newSharedRun(t, "trickle", 8, equal(4), inFiveFragments, lossy, onBlock(count))
	r.finish()
	r.requireOneModel()
	if missed, _ := r.inexact(); r.divisions["p0"].Peers != 4 || missed > 0 || inexact == 0 || r.deviation() > 0.2 {
		t.Errorf("%d micro-batches missed, %d inexact averages, deviation %v", missed, inexact, r.deviation())
	}
}

func TestTheLinksDecideWhetherFragmentsAreShared(t *testing.T) {
	for exchangesPerStep, shares := range map[float64]bool{30: true, 2: false} {
		r := newSharedRun(t, "trickle", 8, equal(4), inFiveFragments, func(r *run) {
			for i := range r.config.Peers {
				r.config.Peers[i].Link.Rate = 4 * fragmentedSize * exchangesPerStep * float64(consensus.Second/stepTime)
			}
		})
		r.finish()
		r.requireOneModel()
		if d := r.divisions["p0"]; d.Shared() != shares {
			t.Errorf("%v exchanges in a whole step: %+v", exchangesPerStep, d)
		}
	}
}

func TestASparePeerFollowsTheModelInFragments(t *testing.T) {
	for _, latency := range []consensus.Duration{stepTime / 1000, stepTime / 2} {
		r := newSharedRun(t, "trickle", 8, []float64{1, 0.05}, inFiveFragments, withLatency(latency))
		r.runSteps(150)
		if fast, slow := r.Machine("p0").ModelPosition(), r.Machine("p1").ModelPosition(); fast < 135 || slow < fast-16 {
			t.Errorf("latency %v: the models are at %v and %v after the time of 150 steps", latency, fast, slow)
		}
	}
}

func TestAFalseStepInAStatusIsBoundedLikeAFalsePosition(t *testing.T) {
	r := newSharedRun(t, "trickle", 8, equal(4))
	r.Turn("p3", forger(func(message consensus.Message) consensus.Message {
		if f, ok := message.(consensus.Fragment); ok && f.Kind == protocol.FragmentStatus {
			f.Position = 1e9
			return f
		}
		return message
	}))
	r.runSteps(10)
	// Package job believes 16 steps for each member, and a quarter more than all peers take.
	if position := r.Machine("p0").Position(); position > 4*16+1.25*4*10+2 {
		t.Errorf("the clock is at %v", position)
	}
}

func TestSparePeersLeaveTheAverageOfFragmentsExact(t *testing.T) {
	inexact := 0
	count := func(p consensus.Peer, b consensus.Train) {
		if p == "p0" && b.Division.Inexact && b.Clock.Position > 50 {
			inexact++
		}
	}
	r := newSharedRun(t, "trickle", 8, []float64{1, 1, 0.1, 0.1}, inFiveFragments, onBlock(count))
	sooner := r.finish()
	r.requireOneModel()
	if sooner < 1.9 || inexact > sharedSteps/10 {
		t.Errorf("%.2f times sooner, with %d inexact averages", sooner, inexact)
	}
}

func TestPeersWithDifferentDataCountByTheirPortions(t *testing.T) {
	bothRecipes(t, func(t *testing.T, recipe string) {
		r := newSharedRun(t, recipe, 8, []float64{1, 0.75, 0.25}, func(r *run) {
			for _, b := range r.bowls {
				b.peak = 0.1
				b.noise = 1
			}
			r.bowls[1].centre = 1
		})
		r.finish()
		var mean float32
		for _, v := range r.Final("p0") {
			mean += v / dimension
		}
		if mean < 0.35 || mean > 0.4 {
			t.Errorf("the data of a peer with 3 of 8 micro-batches have a weight of %v", mean)
		}
	})
}

func TestTheSettingChangesNoFragmentWithoutMicroBatches(t *testing.T) {
	var models [][]float32
	for _, batches := range []consensus.Batches{"", consensus.AutoBatches} {
		set := func(r *run) { r.config.Options.Batches = batches }
		r := newRun(t, "trickle", sharedSteps, []float64{1, 1, 0.2}, inFiveFragments, set)
		r.finish()
		models = append(models, r.Final("p0"))
	}
	if !slices.Equal(models[0], models[1]) {
		t.Error("the final models differ")
	}
}

func TestLateAndSparePeersCostLittleTrainingAndTime(t *testing.T) {
	for _, c := range []struct {
		micro, peers   int
		spread, sooner float64
	}{{4, 6, 0.01, 3.7}, {8, 7, 0.3, 3}} {
		r := newSharedRun(t, "trickle", c.micro, equal(c.peers), varyingBy(c.spread))
		r.runSteps(45)
		lacking := r.Machine("p0").Position() - r.Machine("p0").ModelPosition()
		if sooner := r.finish(); sooner < c.sooner || lacking > 5 {
			t.Errorf("%+v: %.2f times sooner, and the model lacked %.1f steps", c, sooner, lacking)
		}
	}
}

func TestVaryingStepTimesDoNotEndSharing(t *testing.T) {
	bothRecipes(t, func(t *testing.T, recipe string) {
		r := newSharedRun(t, recipe, 8, equal(4), varyingBy(0.5))
		r.finish()
		if missed, _ := r.inexact(); !r.divisions["p0"].Shared() || missed > 3*r.micro {
			t.Errorf("%d micro-batches missed, and it ends with %+v", missed, r.divisions["p0"])
		}
	})
}

// varyingBy gives the step times a log-normal distribution.
func varyingBy(spread float64) func(*run) {
	return func(r *run) {
		random := seed.Stream(1, "times")
		for i := range r.config.Peers {
			r.config.Peers[i].Pace = func() consensus.Duration { return stepTime.Times(vec.Exp(spread * random.NormFloat64())) }
		}
	}
}

func TestPeersThatCountByTheirSamplesTakeWholeBatches(t *testing.T) {
	r := newSharedRun(t, "trickle", 8, equal(2), func(r *run) { r.config.Samples = consensus.Samples{"p0": 1, "p1": 9} })
	if r.finish(); r.divisions["p0"].Shared() || r.divisions["p0"].Obstacle == "" {
		t.Errorf("it ends with %+v", r.divisions["p0"])
	}
}

func TestASparePeerThatIsLeftAloneBeginsNoFurtherPortion(t *testing.T) {
	for s := range uint64(8) {
		alone := false
		r := newSharedRun(t, "trickle", 16, []float64{1, 0.05}, onBlock(func(_ consensus.Peer, b consensus.Train) {
			if alone && b.Division.Fraction() < 1 {
				t.Errorf("seed %d: it takes %+v", s, b.Division.Portion)
			}
		}))
		at := 60 + 4*seed.Stream(s, "fault").Float64()
		r.runSteps(at)
		r.Kill("p0")
		r.runSteps(at + 0.1)
		alone = true
		r.runSteps(at + 40)
	}
}
