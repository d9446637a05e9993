package train

import (
	"math"

	"github.com/starling-ml/starling/vec"
)

// lossGradient returns the mean loss of the rows, and sets dy to its gradient with respect to the outputs. For
// classification the outputs are logits and the targets are class indices. For regression (classes == 0) each row has
// one output, and the loss is half the squared error.
func lossGradient(outputs, targets []float32, classes int, dy []float32) float32 {
	rows := len(targets)
	weight := 1 / float32(rows)
	loss := 0.0
	if classes == 0 {
		for i, target := range targets {
			dy[i] = weight * (outputs[i] - target)
			loss += halfSquare(outputs[i], target)
		}
		return float32(loss / float64(rows))
	}
	for i, target := range targets {
		z, d := outputs[i*classes:(i+1)*classes], dy[i*classes:(i+1)*classes]
		loss += softmax(z, d, int(target))
		d[int(target)]--
		for k := range d {
			d[k] = float32(d[k] * weight)
		}
	}
	return float32(loss / float64(rows))
}

// expBatch is the number of logits that softmax exponentiates at a time.
const expBatch = 16

// softmax sets p to the probabilities of the logits z and returns the cross-entropy of class y, in
// nats. A NaN in z makes everything NaN.
func softmax(z, p []float32, y int) float64 {
	largest, sum := float64(z[argmax(z)]), 0.0
	for lo := 0; lo < len(z); lo += expBatch {
		var e [expBatch]float64
		part := z[lo:min(lo+expBatch, len(z))]
		for k, v := range part {
			e[k] = float64(v) - largest
		}
		vec.ExpEach(e[:(len(part)+3)&^3])
		for k := range part {
			p[lo+k] = float32(e[k])
			sum += e[k]
		}
	}
	scale := float32(1 / sum)
	for k := range p {
		p[k] = float32(p[k] * scale)
	}
	return vec.Log(sum) + largest - float64(z[y])
}

// halfSquare returns half the squared error. The product is exact in float64 or rounded before use.
func halfSquare(output, target float32) float64 {
	e := float64(output) - float64(target)
	return float64(e * e / 2)
}

// Likeliest returns the class with the largest logit and its probability.
func Likeliest(logits []float32) (class int, probability float64) {
	p := make([]float32, len(logits))
	class = argmax(logits)
	softmax(logits, p, class)
	return class, float64(p[class])
}

// argmax returns the index of the first largest value. It ignores NaN.
func argmax(z []float32) int {
	at, largest := 0, float32(math.Inf(-1))
	for i, v := range z {
		if v > largest {
			at, largest = i, v
		}
	}
	return at
}
