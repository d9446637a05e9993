package exchange

import (
	"math"
	"testing"

	"github.com/starling-ml/starling/internal/seed"
)

func TestAButterflyGivesEveryPeerTheWeightedAverage(t *testing.T) {
	for count := 1; count <= 33; count++ {
		random := seed.Stream(uint64(count), "butterfly")
		weights, values := make([]float64, count), make([]float64, count)
		var sum, total float64
		for i := range count {
			weights[i] = 0.1 + random.Float64()
			values[i] = random.Float64()
			sum += weights[i] * values[i]
			total += weights[i]
		}
		left := make([][]pairing, count)
		for i := range left {
			left[i] = butterfly(weights, i)
		}
		for range count {
			for _, i := range random.Perm(count) {
				if len(left[i]) == 0 || left[left[i][0].with][0].with != i {
					continue
				}
				j := left[i][0].with
				if isEven(i) == isEven(j) {
					t.Fatalf("seed %d: peers %d and %d would both ask", count, i, j)
				}
				difference := values[j] - values[i]
				values[i] += float64(left[i][0].share) * difference
				values[j] -= float64(left[j][0].share) * difference
				left[i], left[j] = left[i][1:], left[j][1:]
			}
		}
		for i, v := range values {
			if len(left[i]) > 0 || math.Abs(v-sum/total) > 1e-4 {
				t.Errorf("seed %d: peer %d has %v, want %v; %d exchanges are left", count, i, v, sum/total, len(left[i]))
			}
		}
	}
}
