// Package regression is the custom trainer of the examples: linear regression on synthetic data.
//
// Each peer observes only two of the four features, so no peer can learn all weights alone.
package regression

import (
	"fmt"
	"math/rand/v2"
)

// Features is the number of weights.
const Features = 4

const learningRate = 0.2

var trueWeights = [Features]float32{1, -2, 3, -4}

// Trainer implements train.Trainer with stochastic gradient descent.
type Trainer struct {
	i, j   int // the features that this peer observes
	source *rand.PCG
}

// NewTrainer returns the trainer of the peer with the given index.
func NewTrainer(peer int) *Trainer {
	return &Trainer{i: peer % Features, j: (peer + 1) % Features, source: rand.NewPCG(1, uint64(peer))}
}

// Step draws one sample, updates w in place and returns the loss.
func (t *Trainer) Step(w []float32) (float32, error) {
	if len(w) != Features {
		return 0, fmt.Errorf("got %d weights, want %d", len(w), Features)
	}
	random := rand.New(t.source)
	a, b := 2*random.Float32()-1, 2*random.Float32()-1
	label := a*trueWeights[t.i] + b*trueWeights[t.j]
	residual := a*w[t.i] + b*w[t.j] - label
	w[t.i] -= learningRate * residual * a
	w[t.j] -= learningRate * residual * b
	return residual * residual / 2, nil
}

// State returns what a checkpoint needs besides the weights.
func (t *Trainer) State() ([]byte, error) { return t.source.MarshalBinary() }

// Restore loads the result of State.
func (t *Trainer) Restore(state []byte) error { return t.source.UnmarshalBinary(state) }

// Converged reports whether every weight is within 0.001 of its true value.
func Converged(w []float32) bool {
	var worst float32
	for i, want := range trueWeights {
		worst = max(worst, w[i]-want, want-w[i])
	}
	return worst < 0.001
}
