package report

import "testing"

func TestEveryRangeHasSeveralTicks(t *testing.T) {
	for high := 0.01; high < 1000; high *= 1.07 {
		if n := len(even{}.Ticks(0, high)); n < 4 || n > 11 {
			t.Errorf("0 to %v: %d ticks", high, n)
		}
	}
}
