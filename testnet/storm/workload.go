package storm

import (
	"math/rand/v2"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/testnet"
	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/vec"
)

// numParams is the size of the synthetic model.
const numParams = 6

// initialModel returns the synthetic model. For recipe trickle it is repeated to fill one to three fragments.
func initialModel(plan *testnet.Plan) []float32 {
	if plan.Options.Fragmented() {
		return make([]float32, numParams+plan.Seed%3*vec.LatticeValues)
	}
	return make([]float32, numParams)
}

// workload holds the synthetic trainers. During faults, each descends to its own optimum. During recovery, each takes
// one large step and then stops learning, so that only mixing changes the estimates.
type workload struct {
	recovering bool
	trainers   map[consensus.Peer]*trainer
}

// allFrozen reports whether the given peers have all taken their large step.
func (s *workload) allFrozen(peers []consensus.Peer) bool {
	return !slices.ContainsFunc(peers, func(p consensus.Peer) bool { return !s.trainers[p].frozen })
}

// trainer minimises |w - centre|^2 / 2 with noisy gradients. Each coordinate of centre is in [-1, 1].
type trainer struct {
	workload *workload
	centre   [numParams]float32
	noise    *rand.Rand
	frozen   bool // it has taken its large step
	poisoned bool // it descends to -centre
}

func (s *workload) newTrainer(plan *testnet.Plan, vertex int) *trainer {
	name := plan.Members[vertex].Name
	t := &trainer{workload: s, frozen: plan.Options.Coded()} // a large step of its own could not be decoded
	t.drawFrom(seed.Stream(plan.Seed, "learn", name))
	if s.trainers == nil {
		s.trainers = map[consensus.Peer]*trainer{}
	}
	s.trainers[consensus.Peer(name)] = t
	return t
}

func (t *trainer) drawFrom(random *rand.Rand) {
	t.noise = random
	for i := range t.centre {
		t.centre[i] = float32(2*t.noise.Float32()) - 1
	}
}

// Share implements train.Sharer. A repeatable block has the same optimum and noise at every peer.
func (t *trainer) Share(p train.Part) {
	if p.Draw != 0 {
		t.drawFrom(seed.Stream(p.Draw, "learn"))
	}
}

func (t *trainer) Step(params []float32) (float32, error) {
	const rate, noise = 0.1, 0.2
	if t.workload.recovering {
		if !t.frozen {
			t.frozen = true
			for i := range params {
				params[i] += t.centre[i%numParams]
			}
		}
		return 0, nil
	}
	var loss float32
	side := float32(1)
	if t.poisoned {
		side = -1
	}
	for i, w := range params {
		gap := w - float32(side*t.centre[i%numParams]) + float32(noise*(float32(2*t.noise.Float32())-1))
		loss += float32(gap * gap / 2)
		params[i] = w - float32(rate*gap)
	}
	return loss, nil
}

func (*trainer) State() ([]byte, error) { return nil, nil }
func (*trainer) Restore([]byte) error   { return nil }
