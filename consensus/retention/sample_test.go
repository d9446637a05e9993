package retention

import (
	"math"
	"testing"
)

func TestASampleMeasuresWhatExchangesLeave(t *testing.T) {
	for _, left := range []float32{0, 0.5, 1} {
		var s sample
		for step := range minExchanges + 1 {
			if s.known {
				t.Fatalf("the survival is known after %d exchanges", step)
			}
			x := left * float32(step)
			s.record([]float32{x + 1}, []float32{x + left}, step)
		}
		if !s.known || math.Abs(s.survival-float64(left)) > 1e-6 {
			t.Errorf("got %v, known %t; want %v", s.survival, s.known, left)
		}
	}
}
