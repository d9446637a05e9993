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

// signFlip negates its estimate.
type signFlip struct{ rewriter }

// Alter implements Adversary.
func (s *signFlip) Alter(ev consensus.Event, effects []consensus.Effect) []consensus.Effect {
	return s.rewrite(ev, effects, func(x []float32) []float32 { return scaled(-1, x) })
}

// explode multiplies its estimate by a million, like a peer whose training diverges.
type explode struct{ rewriter }

// Alter implements Adversary.
func (x *explode) Alter(ev consensus.Event, effects []consensus.Effect) []consensus.Effect {
	return x.rewrite(ev, effects, func(params []float32) []float32 { return scaled(1e6, params) })
}

// stale keeps sending its first estimate under new sequence numbers.
type stale struct {
	rewriter
	first []float32
}

// Alter implements Adversary.
func (s *stale) Alter(ev consensus.Event, effects []consensus.Effect) []consensus.Effect {
	return s.rewrite(ev, effects, func(x []float32) []float32 {
		if s.first == nil {
			s.first = x
		}
		return s.first
	})
}

// equivocate sends each neighbour its estimate times a different factor between -3 and 3.
type equivocate struct {
	attacker
	rewriter
}

// Alter implements Adversary.
func (q *equivocate) Alter(ev consensus.Event, effects []consensus.Effect) []consensus.Effect {
	return q.rewritePerPeer(ev, effects, func(e consensus.Estimate, to consensus.Peer) consensus.Estimate {
		times := float32(6*seed.Stream(q.seed, "attack", string(q.self), string(to)).Float64() - 3)
		e.Params = scaled(times, e.Params)
		if e.Extra != nil {
			e.Extra = scaled(times, e.Extra)
		}
		return e
	})
}
