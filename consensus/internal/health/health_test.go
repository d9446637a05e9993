package health

import (
	"math"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

func TestCheckBlock(t *testing.T) {
	nan := float32(math.NaN())
	for _, c := range []struct {
		loss float32
		x    []float32
		want protocol.Diverged
	}{
		{1, []float32{1, -200}, protocol.Diverged{}},
		{1, nil, protocol.Diverged{}},
		{1, []float32{1, -201}, protocol.Diverged{What: "a parameter grew from 2 to 201", At: 1}},
		{nan, []float32{1, 2, nan}, protocol.Diverged{What: "a parameter is not finite", At: 2}},
		{nan, nil, protocol.Diverged{What: "loss is NaN", At: -1}},
	} {
		var got protocol.Diverged
		if d := CheckBlock(c.loss, c.x, 2); d != nil {
			got = *d
		}
		if got != c.want {
			t.Errorf("loss %v and parameters %v: got %+v, want %+v", c.loss, c.x, got, c.want)
		}
	}
}

func TestFailuresExpireAfterTheWindow(t *testing.T) {
	for healthy, want := range map[int]int{FailureWindow - 1: MaxFailures - 2, FailureWindow: MaxFailures - 1} {
		var f Failures
		f.Add()
		for range healthy {
			f.Healthy()
		}
		f.Add()
		if got := f.Tries(); got != want {
			t.Errorf("after %d healthy blocks, %d tries remain, want %d", healthy, got, want)
		}
	}
}

func TestAStragglerRecoversBelowALowerRatio(t *testing.T) {
	slow := false
	for _, c := range []struct {
		step          protocol.Duration
		slow, changed bool
	}{{200, false, false}, {201, true, true}, {150, true, false}, {0, true, false}, {149, false, true}} {
		if _, changed := CheckStraggler("a", c.step, 100, &slow); slow != c.slow || changed != c.changed {
			t.Errorf("step time %d: slow is %t and changed is %t", c.step, slow, changed)
		}
	}
}

func TestMedianStepDoesNotDependOnTheGuess(t *testing.T) {
	for _, c := range []struct {
		steps []protocol.Duration
		want  protocol.Duration
	}{
		{nil, 0},
		{[]protocol.Duration{0, -1}, 0},
		{[]protocol.Duration{0, 0, 0, 2}, 2},
		{[]protocol.Duration{4, 1, 3}, 3},
		{[]protocol.Duration{4, 1, 3, 2}, 3},
		{[]protocol.Duration{2, 2, 4, 4}, 4},
		{[]protocol.Duration{2, 5, 2, 2, 1}, 2},
	} {
		for guess := protocol.Duration(-1); guess <= 6; guess++ {
			if got := MedianStep(slices.Clone(c.steps), guess); got != c.want {
				t.Errorf("%v with the guess %d: got %d, want %d", c.steps, guess, got, c.want)
			}
		}
	}
}
