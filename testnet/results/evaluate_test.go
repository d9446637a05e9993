package results

import (
	"slices"
	"testing"

	"github.com/starling-ml/starling/train/task"
)

func TestTheMeanAccuracyOfEqualModelsIsNotBelowTheLowest(t *testing.T) {
	digits, err := task.Load(t.Context(), task.Spec{})
	if err != nil {
		t.Fatal(err)
	}
	for peers := 1; peers <= 12; peers++ {
		var r Result
		err := Evaluate(&r, digits, slices.Repeat([][]float32{digits.Initial(uint64(peers))}, peers))
		if err != nil || r.Accuracy < r.AccuracyMin || r.Accuracy == 0 {
			t.Errorf("%d peers: mean %v, lowest %v, error %v", peers, r.Accuracy, r.AccuracyMin, err)
		}
	}
}

func TestAverage(t *testing.T) {
	for _, size := range []int{0, 1, 512, 1300} {
		// The outer two cancel. A sum in float32 would lose the middle one.
		estimates := [][]float32{make([]float32, size), make([]float32, size), make([]float32, size)}
		for i := range size {
			estimates[0][i], estimates[1][i], estimates[2][i] = 1e12, float32(3*i), -1e12
		}
		mean := Average(estimates)
		if len(mean) != size {
			t.Fatalf("%d values, want %d", len(mean), size)
		}
		for i, v := range mean {
			if v != float32(i) {
				t.Fatalf("value %d of %d is %v", i, size, v)
			}
		}
	}
}
