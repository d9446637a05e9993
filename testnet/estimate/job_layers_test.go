package estimate

import (
	"math"
	"slices"
	"testing"
)

func TestReadingLengthensOnlyTheStepsThatCannotHideIt(t *testing.T) {
	t.Parallel()
	job := Job{MicroBatches: 4, Machines: slices.Repeat([]Machine{{Step: 12}}, 5), Layers: Layers{
		Frozen: 18e9, Devices: []Device{{6e9, 3e9}, {}, {24e9, 1e9}, {6e9, 8e9}, {6e9, 0}},
	}}
	for i, want := range []float64{12, 12, 12, 14, 32} {
		if got := job.sorted().Machines[i].Step; math.Abs(got-want) > 1e-9 {
			t.Errorf("a step of machine %d takes %v s, want %v", i, got, want)
		}
	}
}

func TestDividingRowsDoesNotShortenReading(t *testing.T) {
	t.Parallel()
	speedup := func(memory float64) float64 {
		job := Job{Params: 2e7, Steps: 1000, Rows: 8, Machines: []Machine{{Step: 4}, {Step: 4}}}
		job.Layers = Layers{Frozen: 18e9, Devices: []Device{{memory, 3e9}, {memory, 3e9}}}
		job = job.sorted()
		return job.Machines[0].Step * 1e9 / float64(job.sharedStep().Choose().Time())
	}
	if whole, reading := speedup(0), speedup(6e9); whole < 1.7 || reading > 1.3 {
		t.Errorf("two machines gain %.2f with the whole model, and %.2f if they read it", whole, reading)
	}
}
