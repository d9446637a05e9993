package settings

import "testing"

func TestTuningChoosesTheRoundsOfATable(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Train)
		want   int
	}{
		"a long run":     {func(*Train) {}, 64},
		"a shorter run":  {func(t *Train) { t.Stop.Steps = 6000 }, 20},
		"a short run":    {func(t *Train) { t.Stop.Steps = 100 }, 8},
		"a given value":  {func(t *Train) { t.LocalSteps = 2 }, 2},
		"no step limit":  {func(t *Train) { t.Stop.Steps = 0 }, 0},
		"no tuning":      {func(t *Train) { t.Tune = false }, 0},
		"no table":       {func(t *Train) { t.Task.Dataset = "digits" }, 0},
		"another recipe": {func(t *Train) { t.Recipe = "trickle" }, 0},
	} {
		train := DefaultTrain()
		train.Task.Dataset, train.Tune, train.Balance, train.Stop.Steps = "csv", true, BySamples, 20000
		c.change(&train)
		if got, _ := train.Weigh(train.Options()); got.LocalSteps != c.want {
			t.Errorf("%s: %d local steps, want %d", name, got.LocalSteps, c.want)
		}
	}
}
