package storm

import (
	"math"
	"math/rand/v2"

	"github.com/starling-ml/starling/vec"
)

// fragmentValues is the size of a fragment of a small model.
const fragmentValues = vec.LatticeValues

// wells is a trainer whose loss has a minimum at 1 and at -1 for each parameter. As in a neural network, the first
// weights decide which minimum training finds, and the average of two solutions is no solution.
type wells struct{}

const (
	firstLoss = 0.4   // that of all first weights
	wellRate  = 0.001 // the share of the way to the minimum that a step covers
)

// firstWeights returns parameters with random signs. Their magnitudes vary, so that errors of rounding cancel.
func firstWeights(random *rand.Rand, size int) []float32 {
	x := make([]float32, size)
	for i := range x {
		distance := 2 * firstLoss * (float32(i%16) + 0.5) / 16
		x[i] = (1 - distance) * float32(1-2*random.IntN(2))
	}
	return x
}

func (wells) Step(x []float32) (float32, error) {
	loss := wellLoss(x)
	for i, v := range x {
		minimum := float32(1)
		if v < 0 {
			minimum = -1
		}
		x[i] += float32(wellRate * (minimum - v))
	}
	return float32(loss), nil
}

func (wells) State() ([]byte, error) { return nil, nil }
func (wells) Restore([]byte) error   { return nil }

// wellLoss returns the held-out loss: the mean distance to the nearest minimum.
func wellLoss(x []float32) (sum float64) {
	for _, v := range x {
		sum += math.Abs(1 - math.Abs(float64(v)))
	}
	return max(sum/float64(len(x)), 1e-3)
}

// stepsWorth returns the number of steps in which one peer reaches the loss of x.
func stepsWorth(x []float32) float64 { return vec.Log(firstLoss/wellLoss(x)) / wellRate }

// basin identifies the minimum that training finds from x.
func basin(x []float32) (hash uint64) {
	for _, v := range x {
		if hash *= 0x100000001b3; v < 0 {
			hash++
		}
	}
	return hash
}
