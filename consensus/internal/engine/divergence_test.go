package engine

import (
	"math"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

// The sampled distance is exact for constant vectors.
func TestDistanceOfLongVectors(t *testing.T) {
	for _, n := range []int{3, sampleSize, sampleSize + 1, 10 * sampleSize} {
		a, b := make([]float32, n), make([]float32, n)
		for i := range b {
			b[i] = 2
		}
		if got, want := math.Sqrt(squaredDistance(a, b)), 2*math.Sqrt(float64(n)); math.Abs(got/want-1) > 1e-9 {
			t.Errorf("%d: got %v, want %v", n, got, want)
		}
	}
}

// A joining peer has no reference of its own, so it compares magnitudes with their median.
func TestJoinAverageOmitsExplodedInputs(t *testing.T) {
	m := newMachine(1, Settings{})
	got := m.meanOf(withoutExploded([]Point{{[]float32{300}, 10}, {[]float32{1e9}, 1e6}, {[]float32{500}, 20}}))
	if got.Params[0] != 400 || got.Position != 15 {
		t.Errorf("average is %v, want 400 at position 15", got)
	}
}

func TestLargeEstimatesAreSampled(t *testing.T) {
	x := make([]float32, 10*sampleSize)
	for i := range x {
		x[i] = 1
	}
	if !sampleWithin(x, 1) || sampleWithin(x, 0.5) {
		t.Error("want all values within 1 and not within 0.5")
	}
	if x[0] = 2; sampleWithin(x, 1) {
		t.Error("the first parameter is not sampled")
	}
}

// BenchmarkBoundsCheck compares checking four estimates with mixing them.
func BenchmarkBoundsCheck(b *testing.B) {
	const n = 1 << 20
	m := newMachine(1, Settings{})
	x, weights, inputs := make([]float32, n), []float32{0.2, 0.2, 0.2, 0.2}, [][]float32{}
	for range weights {
		inputs = append(inputs, make([]float32, n))
	}
	b.Run("check", func(b *testing.B) {
		for b.Loop() {
			for _, input := range inputs {
				m.outOfBounds(protocol.Estimate{Params: input})
			}
		}
	})
	b.Run("mix", func(b *testing.B) {
		for b.Loop() {
			m.Blend(x, weights, inputs)
		}
	})
}
