package health

import (
	"testing"
)

func TestAStepTimeBeginsAsAMean(t *testing.T) {
	var s StepTime
	s.Add(1000)
	s.Add(3000)
	s.Add(5000)
	if s.Mean != 3000 {
		t.Errorf("the estimate is %+v", s)
	}
}

func TestAPauseIsNoSlowdown(t *testing.T) {
	s := StepTime{Mean: 1000, Samples: StepWindow}
	s.AddAtMost(100_000, 4)
	if s.Nanoseconds() >= SlowRatio*1000 {
		t.Errorf("after one long block the estimate is %+v", s)
	}
	for range 4 * StepWindow {
		s.AddAtMost(100_000, 4)
	}
	if s.Nanoseconds() < 100_000/SlowRatio || s.Samples != StepWindow {
		t.Errorf("after many it is %+v", s)
	}
}
