package estimate

import (
	"math"
	"slices"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

func equalMachines(n int, step, mbit float64) []Machine {
	return slices.Repeat([]Machine{{Step: step, Rate: mbit * 1e6 / 8}}, n)
}

func speedupOf(t *testing.T, j Job) float64 {
	t.Helper()
	f, err := j.Forecasts([]int{len(j.Machines)})
	if err != nil {
		t.Fatal(err)
	}
	return f[0].Speedup
}

// The speed-ups are those of real agents in docs/BENCHMARKS.md.
func TestForecastsAreWithinAFifthOfMeasuredRuns(t *testing.T) {
	const distilgpt2, lora, transformer = 81_912_576, 589_824, 70_000
	uneven := []Machine{{Step: 2.5}, {Step: 0.25}, {Step: 0.5}, {Step: 0.25}}
	for _, c := range []struct {
		job      Job
		measured float64
	}{
		{Job{distilgpt2, 256, equalMachines(4, 2.5, 20), true, 1, 0, Layers{}, false}, 1.75},
		{Job{distilgpt2, 256, equalMachines(4, 2.5, 100), true, 1, 0, Layers{}, false}, 2.24},
		{Job{distilgpt2, 256, equalMachines(4, 2.5, 1000), true, 1, 0, Layers{}, false}, 2.19},
		{Job{lora, 1024, equalMachines(2, 2, 0), true, 1, 0, Layers{}, false}, 1.82},
		{Job{lora, 1024, equalMachines(4, 2, 0), true, 1, 0, Layers{}, false}, 3.03},
		{Job{lora, 1024, equalMachines(8, 2, 0), true, 1, 0, Layers{}, false}, 4.22},
		{Job{transformer, 2048, equalMachines(2, 0.25, 0), true, 1, 0, Layers{}, false}, 1.74},
		{Job{transformer, 2048, equalMachines(4, 0.25, 0), true, 1, 0, Layers{}, false}, 2.91},
		{Job{transformer, 2048, equalMachines(8, 0.25, 0), true, 1, 0, Layers{}, false}, 4.25},
		{Job{transformer, 2048, uneven, true, 1, 0, Layers{}, false}, 2.00},
	} {
		got, bound := speedupOf(t, c.job), 0.2
		if c.job.Params == distilgpt2 {
			bound = 0.15
		}
		if t.Logf("%v: %.2fx for %.2fx", c.job, got, c.measured); math.Abs(got/c.measured-1) > bound {
			t.Errorf("%v: %.2fx, measured %.2fx", c.job, got, c.measured)
		}
	}
}

func TestAForecastNeverFavoursSlowerLinksNorExceedsTheCombinedSpeed(t *testing.T) {
	testkit.Study(t)
	for _, params := range []int{1, 1e5, 5e6, 2e9} {
		for _, n := range []int{2, 5, 64} {
			last := 0.0
			for _, mbit := range []float64{0.001, 1, 20, 100, 1000, 0} {
				got := speedupOf(t, Job{Params: params, Steps: 3000, Machines: equalMachines(n, 0.5, mbit)})
				if !(got >= last && got < float64(n)) {
					t.Errorf("%d parameters on %d machines at %v Mbit/s: %v after %v", params, n, mbit, got, last)
				}
				last = got
			}
		}
	}
}

func TestAForecastNamesItsLimit(t *testing.T) {
	for want, j := range map[string]Job{
		"links":   {Params: 124e6, Steps: 5000, Machines: equalMachines(4, 0.5, 100)},
		"copies":  {Params: 1e9, Steps: 50_000, Machines: equalMachines(4, 0.5, 0)},
		"length":  {Params: 82e6, Steps: 256, Machines: equalMachines(4, 2.5, 1000)},
		"updates": {Params: 1e5, Steps: 50_000, Machines: equalMachines(4, 0.5, 1000)},
	} {
		if f, err := j.Forecasts([]int{4}); err != nil || f[0].Limit != want {
			t.Errorf("%+v, %v; want the limit %s", f, err, want)
		}
	}
}
