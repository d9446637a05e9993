package storm

import (
	"encoding/binary"
	"math"
	"math/rand/v2"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/audit"
	"github.com/starling-ml/starling/vec"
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
	exact bool    // the noise of a part depends only on its step and index, so one machine has one result
}

const (
	// rateSum is the sum of all learning rates. Training shrinks the initial distance by a factor of exp(rateSum).
	rateSum = 4
	// minShare is the least share of the training that must reach the model.
	minShare = 0.97
	// tailExponent sets the probability that one machine exceeds maxError: exp(-14), under one in a million.
	tailExponent = 14
	// noisyValues is the number of coordinates with noise in an exact problem.
	noisyValues = 64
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

// descent is a peer's stochastic gradient descent on a quadratic. It implements train.Summer.
type descent struct {
	quadratic
	random   *rand.Rand
	step     int
	rate     float32 // of the next step, with the gain
	nans     int     // the number of following gradients that are NaN
	taken    protocol.Portion
	gradient []float32
	// momentum counts as the optimizer's state in an exact problem, and is otherwise nil.
	momentum []float32

	wrong   *miscalculation // or nil
	spoiled *audit.Span     // see job
}

func newDescent(q quadratic, random *rand.Rand) *descent {
	d := &descent{quadratic: q, random: random, gradient: make([]float32, q.size)}
	if q.exact {
		d.momentum = make([]float32, q.size)
	}
	return d
}

func (d *descent) Follow(position, gain float64) float64 {
	rate := d.rateAt(position)
	d.step = int(position)
	d.rate = float32(rate * gain)
	return rate
}

func (d *descent) Take(first, count, parts int) {
	d.taken = protocol.Portion{First: first, Count: count, Of: parts}
}

func (d *descent) Batch() (microBatches, rows int) { return d.micro, d.rows }
func (d *descent) Moments() []float32              { return d.momentum }
func (*descent) Checksum() uint32                  { return 0 }

func (d *descent) Step(x []float32) (float32, error) {
	parts := max(d.micro, d.rows, 1)
	d.Take(0, parts, parts)
	loss := d.Gradient(x, d.gradient)
	d.Apply(x, d.gradient)
	return loss, nil
}

func (d *descent) Gradient(x, gradient []float32) float32 {
	if d.nans > 0 {
		d.nans--
		for i := range gradient {
			gradient[i] = float32(math.NaN())
		}
		return gradient[0]
	}
	for i, v := range x {
		gradient[i] = v - optimum(i)
	}
	if t := d.taken; d.exact {
		for part := t.First; part < t.First+t.Count; part++ {
			addNoise(gradient[:min(len(x), noisyValues)], d.noise/float64(t.Count), rand.NewPCG(uint64(d.step), uint64(part)))
		}
	} else {
		addNoise(gradient, d.noise/math.Sqrt(t.Fraction()), d.random)
	}
	d.wrong.apply(gradient, d.step)
	return float32(squaredError(x))
}

// addNoise adds noise of a fixed magnitude and a random sign, which costs one random bit for each parameter.
func addNoise(gradient []float32, magnitude float64, random rand.Source) {
	noise := [2]float32{float32(magnitude), -float32(magnitude)}
	var signs uint64
	for i := range gradient {
		if i%64 == 0 {
			signs = random.Uint64()
		}
		gradient[i] += noise[signs&1]
		signs >>= 1
	}
}

func (d *descent) Apply(x, gradient []float32) {
	d.noteSum(x, gradient)
	if d.exact {
		vec.Combine(d.momentum, vec.Scaled(0.5, gradient), 0.5, d.momentum)
		gradient = d.momentum
	}
	vec.Axpy(x, -d.rate, gradient)
}

func (d *descent) State() ([]byte, error) { return binary.Append(nil, binary.LittleEndian, d.momentum) }

func (d *descent) Restore(state []byte) error {
	_, err := binary.Decode(state, binary.LittleEndian, d.momentum)
	return err
}
