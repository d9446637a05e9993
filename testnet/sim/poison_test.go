package sim_test

import (
	"math/rand/v2"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/testnet/results"
	"github.com/starling-ml/starling/testnet/sim"
	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/vec"
)

// addObserver chains another observer.
func (l *fixture) addObserver(also sim.Observer) {
	first := l.observer
	l.observer = func(at consensus.Time, self consensus.Peer, ev consensus.Event, effects []consensus.Effect) {
		first(at, self, ev, effects)
		also(at, self, ev, effects)
	}
}

// Peers reject an estimate that is 100 times larger than their own. Honest peers must stay far below that under every
// recipe, even early in training with a straggler that has an exclusive class. Recipes that scale up a slow peer's
// updates come closest.
func TestHonestPeersStayBelowTheRejectionThreshold(t *testing.T) {
	testkit.Numerical(t)
	for _, recipe := range consensus.Recipes() {
		s := study{excl: true, slow: 10, eta: 0.8, options: consensus.Options{Recipe: recipe.Name}}.complete()
		l := s.network(t, 3, &outcome{})
		worst, largest := float32(0), map[consensus.Peer]float32{}
		l.addObserver(func(_ consensus.Time, self consensus.Peer, ev consensus.Event, effects []consensus.Effect) {
			switch e := ev.(type) {
			case consensus.Trained:
				largest[self] = vec.Peak(e.Params)
			case consensus.Received:
				if estimate, ok := e.Message.(consensus.Estimate); ok && len(estimate.Params) > 0 {
					worst = max(worst, vec.Peak(estimate.Params)/max(1, largest[self]))
				}
			}
			for _, effect := range effects {
				switch effect.(type) {
				case consensus.Expel, consensus.Diverged:
					t.Errorf("%s: peer %s: %s", recipe.Name, self, effect)
				}
			}
		})
		l.run(t, 40)
		t.Logf("%s: a parameter is at most %.2f times as large as anything at its receiver", recipe.Name, worst)
		if most := map[string]float32{"adpsgd": 25, "budget": 10}[recipe.Name]; worst > max(most, 2) {
			t.Errorf("%s: that is too near the bound", recipe.Name)
		}
	}
}

// A peer with an absurd learning rate retries, publishes nothing and leaves. The others are unaffected.
func TestAPeerThatDivergesLeaves(t *testing.T) {
	t.Parallel()
	for _, recipe := range []string{"auto", "dpsgd", "gt"} {
		s := study{options: consensus.Options{Recipe: recipe}}.complete()
		l := s.network(t, 3, &outcome{})
		honest := l.trainer
		l.trainer = func(i int) train.Trainer {
			if i != 5 {
				return honest(i)
			}
			source := rand.NewPCG(seed.Derive(3, "batch"), 0)
			wild, err := train.NewSGD(newMLP(), digits().Train, train.SGDConfig{Batch: 16, Rate: 1e5}, source)
			if err != nil {
				t.Fatal(err)
			}
			return wild
		}
		var tries []int
		l.addObserver(func(_ consensus.Time, self consensus.Peer, _ consensus.Event, effects []consensus.Effect) {
			for _, effect := range effects {
				switch e := effect.(type) {
				case consensus.Diverged:
					tries = append(tries, e.Tries)
				case consensus.Published:
					if self == "005" {
						t.Errorf("%s: what diverged was published", recipe)
					}
				}
			}
		})
		network := l.run(t, 60)
		loss := s.score(t, newMLP(), results.Average(estimates(network))).Loss
		if len(tries) != 3 || tries[2] != 0 || len(network.Live()) != studyPeers-1 || loss > 1 {
			t.Errorf("%s: tries %v, %d peers left, loss %.3f", recipe, tries, len(network.Live()), loss)
		}
	}
}
