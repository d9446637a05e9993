package health

import (
	"testing"
)

func TestLags(t *testing.T) {
	for name, c := range map[string]struct {
		own, other, block, period float64
		want                      bool
	}{
		"ahead":                            {900, 100, 1, 1, false},
		"a few steps behind":               {990, 1000, 1, 1, false},
		"after a pause":                    {900, 1000, 3, 3, true},
		"on a slow link":                   {900, 1000, 3, 50, false},
		"with long blocks":                 {64, 256, 64, 64, false},
		"much slower, early in a run":      {200, 300, 1, 100, true},
		"much slower, later in a long run": {9900, 10_000, 1, 100, false},
	} {
		if got := Lags(c.own, c.other, c.block, c.period); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}
