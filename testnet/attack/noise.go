package attack

import (
	"math"
	"math/rand/v2"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/train/draw"
)

// noise adds Gaussian noise that is larger than the parameters.
type noise struct {
	rewriter
	random *rand.Rand
}

// noiseScale is the standard deviation of the noise relative to the root mean square of the parameters.
const noiseScale = 3

func newNoise(l attacker) Adversary {
	return &noise{random: seed.Stream(l.seed, "attack", string(l.self))}
}

// Alter implements Adversary.
func (n *noise) Alter(ev consensus.Event, effects []consensus.Effect) []consensus.Effect {
	return n.rewrite(ev, effects, func(x []float32) []float32 {
		sum := 0.0
		for _, v := range x {
			sum += float64(float64(v) * float64(v))
		}
		deviation := noiseScale * math.Sqrt(sum/float64(len(x)))
		y := make([]float32, len(x))
		for i, v := range x {
			y[i] = v + float32(deviation*draw.Normal(n.random))
		}
		return y
	})
}
