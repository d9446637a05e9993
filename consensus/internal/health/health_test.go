package health

import (
	"math"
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
		if got := f.Add(); got != want {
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
