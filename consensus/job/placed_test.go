package job

import (
	"math"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

// placedAmong is among for a recipe that carries the position. The model and the clock are at 100.
func placedAmong(speeds ...float64) *Job {
	j := among(speeds...)
	j.config.Placed = true
	j.base = 100
	j.Place(100)
	return j
}

func claim(position float64) protocol.Progress {
	return protocol.Progress{Stage: protocol.StageTraining, Position: position, StepTime: stepTime}
}

func TestTheTrainerSeesTheRunningMaximum(t *testing.T) {
	j := placedAmong(1, 1)
	for _, c := range []struct {
		what         string
		do           func()
		clock, model float64
	}{
		{"reports", func() { j.Hear("a", claim(130)); j.Hear("b", claim(130)) }, 100, 100},
		{"a mix with newer estimates", func() { j.Place(120) }, 120, 120},
		{"a mix with older ones", func() { j.Place(110) }, 120, 110},
		{"a step", func() { train(j, following); j.Place(112) }, 121, 112},
		{"a new trainer", func() { j.Rewind(50) }, 50, 50},
		{"the end at a neighbour", j.Complete, 10_000, 50},
		{"its final model", func() { j.Settle(400) }, 10_000, 9600},
	} {
		c.do()
		if j.Position() != c.clock || j.Report().Position != c.model || j.State().Position != c.model {
			t.Errorf("after %s: the clock is at %v, and the model at %v", c.what, j.Position(), j.ModelPosition())
		}
	}
}

func TestAPeerMakesUpForWhatItsModelLacks(t *testing.T) {
	for name, c := range map[string]struct {
		lacking float64
		steps   int
		change  func(*Job)
		gain    float64
	}{
		"the usual lag":      {slack, 1, func(*Job) {}, 1},
		"a few steps":        {slack + 2, 1, func(*Job) {}, 1.5},
		"many steps":         {90, 1, func(*Job) {}, 2},
		"long blocks":        {90, 64, func(*Job) {}, 1},
		"alone":              {90, 1, func(j *Job) { j.Unlink("a") }, 1},
		"after a divergence": {90, 1, (*Job).Diverged, 1},
		"weighed by samples": {90, 1, func(j *Job) { j.config.Samples = protocol.Samples{} }, 1},
	} {
		j := placedAmong(1)
		j.Place(100 - c.lacking)
		c.change(j)
		clock, _ := j.Begin(c.steps)
		if !near(clock.Gain, c.gain) || !near(j.Worth(1), c.gain) {
			t.Errorf("%s: the gain is %v, and a step is worth %v; want %v", name, clock.Gain, j.Worth(1), c.gain)
		}
	}
}

func TestOnlyAShortfallThatMattersIsReported(t *testing.T) {
	for position, want := range map[float64]uint64{10_000: 0, 9750: 0, 9600: 400, 0: 10_000} {
		j := placedAmong(1)
		j.Complete()
		j.Place(position)
		if got := j.Shortfall(); got != want {
			t.Errorf("at %v the shortfall is %d, want %d", position, got, want)
		}
	}
}

func TestBelieve(t *testing.T) {
	j := placedAmong(1, 1, 1)
	for claimed, want := range map[float64]float64{
		0: 0, 120: 120, 9000: j.ceiling(), -1: 100, math.NaN(): 100, math.Inf(1): 100,
	} {
		if got := j.Believe("a", claimed); got != want {
			t.Errorf("a claim of %v counts as %v, want %v", claimed, got, want)
		}
	}
	if got := j.Believe("without a clock", 0); got != 100 {
		t.Errorf("parameters without a position count as %v", got)
	}
}

func TestUnderARobustRuleOneNeighbourCannotHoldThePositionBack(t *testing.T) {
	j := placedAmong(1, 1, 1)
	j.config.Attackers = 1
	j.Hear("a", claim(0))
	j.Hear("b", claim(97))
	j.Hear("c", claim(101))
	if got := j.Believe("a", 0); got != 97 {
		t.Errorf("its parameters count as %v", got)
	}
}

func TestASingleNeighbourMayBeAHundredTimesFaster(t *testing.T) {
	j := placedAmong(100)
	j.Tick(j.now.Add(50 * stepTime))
	j.Hear("a", protocol.Progress{Stage: protocol.StageTraining, Position: 5000, Steps: 5000, StepTime: stepTime / 100})
	if j.BelievesEnd() {
		t.Error("the run ends in half the time that the neighbour needs")
	}
	j.Tick(j.now.Add(50 * stepTime))
	if !j.BelievesEnd() {
		t.Errorf("the neighbour is believed only up to %v", j.ceiling())
	}
}

func TestOnlyATrainerWithoutStepsAssumesTheTotal(t *testing.T) {
	resumed := New(Config{Placed: true})
	resumed.Restore(protocol.State{Steps: 600})
	resumed.Assume(900)
	if resumed.Conclude() {
		t.Error("a model of 600 steps has finished a run of 900")
	}
	resumed.Assume(600)
	if !resumed.Conclude() {
		t.Error("it has not finished a run of 600")
	}
	trained := founder()
	train(trained, protocol.Course{})
	trained.Assume(1)
	if trained.Total() != 0 {
		t.Error("a trainer with its own schedule has taken a neighbour's total")
	}
}

func TestTheSpeedupIsAtMostTheCombinedSpeed(t *testing.T) {
	j := placedAmong(1)
	j.Place(5000)
	train(j, following)
	if s := j.Status(); s.Speedup > 2 || s.Speedup < 1 {
		t.Errorf("two peers report %v", s.Speedup)
	}
}

func TestAPeerThatLagsWithSharedStepsBelievesAFasterOne(t *testing.T) {
	j := placedAmong(1)
	for step := 1.0; step <= 100; step++ {
		j.Begin(1)
		j.Tick(j.now.Add(10 * stepTime))
		j.Hear("a", claim(100+10*step))
		j.Trained(protocol.Trained{Steps: 1, Step: 100 + step, Course: following})
	}
	if got := j.Believe("a", 1100); got != 1100 || j.Position() != 200 {
		t.Errorf("at %v, it believes a neighbour up to %v", j.Position(), got)
	}
}
