package storm

import (
	"math"
	"math/rand/v2"
)

// quadratic is the problem of a job: minimise the squared distance to an optimum from noisy gradients, with a learning
// rate that falls linearly to zero. With little noise, the final error shows lost training. With much noise, it shows
// steps that were enlarged and not averaged.
type quadratic struct {
	size  int     // parameters
	total int     // steps of one machine
	noise float64 // standard deviation of each coordinate of a gradient
	micro int     // micro-batches in a step; 0: it has none
	rows  int     // in a step, if peers can divide them
}

const (
	// rateSum is the sum of all learning rates. Training shrinks the initial distance by a factor of exp(rateSum).
	rateSum = 4
	// minShare is the least share of the training that must reach the model.
	minShare = 0.97
	// tailExponent sets the probability that one machine exceeds maxError: exp(-14), under one in a million.
	tailExponent = 14
)

// optimum returns a coordinate of the optimum. It is not zero, so that a model does not improve by shrinking.
func optimum(i int) float32 { return float32(i&1) - 0.5 }

// initial returns parameters whose error is 1.
func (q quadratic) initial(random *rand.Rand) []float32 {
	x := make([]float32, q.size)
	for i := range x {
		x[i] = optimum(i) + float32(1-2*random.IntN(2))
	}
	return x
}

func (q quadratic) rateAt(position float64) float64 {
	total := float64(q.total)
	return 2 * rateSum * max(1-position/total, 0) / total
}

// squaredError returns the mean squared distance of x from the optimum.
func squaredError(x []float32) float64 {
	sum := 0.0
	for i, v := range x {
		gap := float64(v - optimum(i))
		sum += float64(gap * gap)
	}
	return sum / float64(len(x))
}

// loneError returns the expected final error of one machine whose steps make the given share of their progress.
func (q quadratic) loneError(share float64) float64 {
	expected := 1.0
	for k := range q.total {
		rate := q.rateAt(float64(k))
		kept := 1 - float64(share*rate)
		added := rate * q.noise
		expected = float64(kept*kept*expected) + float64(added*added)
	}
	return expected
}

// maxError bounds the final error of one machine. That error is a mean of squares of independent and nearly normal
// values, so the chi-squared tail bound of Laurent and Massart (2000, lemma 1) applies.
func (q quadratic) maxError() float64 {
	t := tailExponent / float64(q.size)
	return q.loneError(minShare) * (1 + float64(2*(math.Sqrt(t)+t)))
}

// descent is a peer's stochastic gradient descent on a quadratic. It implements train.Accumulator.
type descent struct {
	quadratic
	random   *rand.Rand
	rate     float32 // of the next step, with the gain
	nans     int     // the number of following steps that yield NaN
	variance float64 // of the next gradient, over that of a whole batch
}

func (d *descent) Follow(position, gain float64) float64 {
	rate := d.rateAt(position)
	d.rate = float32(rate * gain)
	return rate
}

func (d *descent) Take(_, count, parts int)        { d.variance = float64(parts) / float64(count) }
func (d *descent) Batch() (microBatches, rows int) { return d.micro, d.rows }

// Step adds noise of a fixed magnitude and a random sign, which costs one random bit for each parameter.
func (d *descent) Step(x []float32) (float32, error) {
	if d.nans > 0 {
		d.nans--
		for i := range x {
			x[i] = float32(math.NaN())
		}
		return x[0], nil
	}
	loss := squaredError(x)
	deviation := d.noise * math.Sqrt(max(d.variance, 1))
	noise := [2]float32{float32(deviation), -float32(deviation)}
	var signs uint64
	for i, v := range x {
		if i%64 == 0 {
			signs = d.random.Uint64()
		}
		x[i] -= float32(d.rate * (v - optimum(i) + noise[signs&1]))
		signs >>= 1
	}
	return float32(loss), nil
}

func (*descent) State() ([]byte, error) { return nil, nil }
func (*descent) Restore([]byte) error   { return nil }
