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

func TestAddDifferenceMatchesTheScalarLoop(t *testing.T) {
	for _, n := range []int{0, 7, 1024, 2500} {
		got, to, want := make([]float32, n), make([]float32, n), make([]float32, n)
		for i := range got {
			got[i], to[i] = 1/float32(i+1), float32(i)/7
			want[i] = got[i] + float32(0.3*(to[i]-got[i]))
		}
		addDifference(got, 0.3, got, to)
		for i := range got {
			if got[i] != want[i] {
				t.Fatalf("value %d of %d is %v, want %v", i, n, got[i], want[i])
			}
		}
	}
}
