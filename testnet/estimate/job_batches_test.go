package estimate

import (
	"math"
	"slices"
	"testing"
)

func TestAForecastSharesBatchesWhereTheAgentsWould(t *testing.T) {
	equal := func(n int, rate float64) []Machine { return slices.Repeat([]Machine{{Step: 8, Rate: rate}}, n) }
	for name, c := range map[string]struct {
		params, microBatches int
		machines             []Machine
		portion              int
		sooner               float64
	}{
		"equal":             {5e5, 8, equal(4, 0), 2, 4},
		"three":             {5e5, 8, equal(3, 0), 3, 8.0 / 3},
		"unequal":           {5e5, 8, []Machine{{Step: 24}, {Step: 8}}, 6, 8.0 / 6},
		"a second to send":  {4e6, 8, equal(4, 2.13e6), 2, 8.0 / 3},
		"slow links":        {4e6, 8, equal(4, 3e5), 0, 0},
		"few micro-batches": {5e5, 2, equal(4, 0), 0, 0},
		"a large model":     {1e8, 8, equal(4, 0), 2, 8 / 2.1},
		"and slow links":    {1e8, 8, equal(4, 1e7), 0, 0},
	} {
		job := Job{Params: c.params, Steps: 1000, MicroBatches: c.microBatches, Machines: c.machines}
		forecasts, err := job.Forecasts([]int{len(c.machines)})
		if err != nil {
			t.Fatal(err)
		}
		if f := forecasts[0]; f.Portion != c.portion || c.portion > 0 && math.Abs(f.Speedup/c.sooner-1) > 0.02 {
			t.Errorf("%s: got %+v", name, f)
		}
	}
}

func TestAShortJobSharesBatchesThatALongOneWouldNot(t *testing.T) {
	machines := slices.Repeat([]Machine{{Step: 0.07}}, 2) // the agents' turns leave a speed-up of 1.27
	for steps, portion := range map[int]int{60: 2, 10000: 0} {
		all, err := Job{Params: 1000, Steps: steps, MicroBatches: 4, Machines: machines}.Forecasts([]int{2})
		if err != nil || all[0].Portion != portion {
			t.Errorf("%d steps: got %+v (%v)", steps, all, err)
		}
	}
}

func TestExactSumsAndIdlePeersCostLittle(t *testing.T) {
	speedup := func(peers int, mbit float64) float64 {
		machines := slices.Repeat([]Machine{{Step: 7.6, Rate: mbit * 1e6 / 8}}, peers)
		all, err := Job{Params: 38e6, Steps: 1000, MicroBatches: 4, Rows: 2, Machines: machines}.Forecasts([]int{peers})
		if err != nil {
			t.Fatal(err)
		}
		return all[0].Speedup
	}
	for name, pair := range map[string][2]float64{
		"a link without a limit": {speedup(2, 1000), speedup(2, 0)},
		"more peers than rows":   {speedup(8, 1000), speedup(16, 1000)},
	} {
		if pair[1] < 0.95*pair[0] {
			t.Errorf("%s lowers the speed-up from %v to %v", name, pair[0], pair[1])
		}
	}
}

func TestAFasterLinkOrAThirdPeerIsNoSlower(t *testing.T) {
	for _, rows := range []int{1, 2} {
		var slower []Forecast
		for _, mbit := range []float64{20, 50, 100, 300, 1000} {
			machines := slices.Repeat([]Machine{{Step: 7.6, Rate: mbit * 1e6 / 8}}, 4)
			job := Job{Params: 38e6, Steps: 1000, MicroBatches: 4, Rows: rows, Machines: machines}
			all, err := job.Forecasts([]int{2, 3, 4})
			if err != nil {
				t.Fatal(err)
			}
			for i, f := range all {
				if f.Speedup < all[max(i-1, 0)].Speedup || slower != nil && f.Speedup < slower[i].Speedup {
					t.Errorf("%d rows at %v Mbit/s: %+v after %+v", rows, mbit, all, slower)
				}
			}
			slower = all
		}
	}
}
