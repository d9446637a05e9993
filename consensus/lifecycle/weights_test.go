package lifecycle_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/lifecycle"
	"github.com/starling-ml/starling/internal/test/testkit"
)

// withSamples gives the peers their weights, and gradients without noise that lead each to its own centre.
func withSamples(samples []uint64, centres []float32) func(*run) {
	return func(r *run) {
		r.config.Samples = consensus.Samples{}
		for i, b := range r.bowls {
			r.config.Samples[peerName(i)], b.centre, b.noise = samples[i], centres[i], 0
		}
	}
}

// finalMean returns the mean parameter of the final model, which all peers must have.
func finalMean(r *run) (mean float64) {
	r.t.Helper()
	model := r.Final(peerName(0))
	for i := range r.bowls {
		if !slices.Equal(r.Final(peerName(i)), model) {
			r.t.Errorf("the final model of %s differs from that of p0", peerName(i))
		}
	}
	for _, v := range model {
		mean += float64(v) / float64(len(model))
	}
	return mean
}

// The optimum is the mean of the centres by samples. With equal weights it would be 2 or more.
func TestEverySampleCountsEquallyAtAnySpeed(t *testing.T) {
	testkit.Study(t)
	samples, centres := []uint64{7000, 2000, 600, 300, 100}, []float32{0, 1, 2, 3, 8}
	const want = (2000*1 + 600*2 + 300*3 + 100*8) / 10000.0
	for i, c := range []struct {
		recipe, graph string
		speeds        []float64
		tolerance     float64
	}{
		{"weighted", "full", equal(5), 0.005},
		{"weighted", "full", []float64{1, 1, 1, 1, 0.1}, 0.01},
		{"weighted", "full", []float64{0.1, 1, 1, 0.5, 1}, 0.01},
		{"weighted", "ring", []float64{1, 0.3, 1, 0.1, 1}, 0.03},
		{"trickle", "full", equal(5), 0.05},
		{"trickle", "full", []float64{1, 1, 1, 1, 0.25}, 0.05},
		{"trickle", "full", []float64{0.25, 1, 1, 1, 1}, 0.05},
	} {
		if i%testkit.Scale(3, 1) != 0 {
			continue
		}
		t.Run(fmt.Sprint(c.recipe, c.graph, c.speeds), func(t *testing.T) {
			t.Parallel()
			r := newRun(t, c.recipe, 2400, c.speeds, onGraph(c.graph), withSamples(samples, centres))
			r.runSteps(30000)
			if got := finalMean(r); math.Abs(got-want) > c.tolerance {
				t.Errorf("the model is at %.4f, want %.4f", got, want)
			}
		})
	}
}

// At this rate a few steps reach a peer's own optimum, so an enlarged update overshoots it.
func TestEnlargedUpdatesAreStableOnAnyGraph(t *testing.T) {
	testkit.Study(t)
	for seed := range uint64(40) {
		random := rand.New(rand.NewPCG(seed, 0))
		peers, graph := 3+random.IntN(6), []string{"full", "ring", "star"}[random.IntN(3)]
		speeds, samples, centres := equal(peers), make([]uint64, peers), make([]float32, peers)
		for i := range peers {
			samples[i], centres[i] = 1<<random.IntN(7), random.Float32()
			speeds[i] = []float64{1, 0.4, 0.1, 0.1}[random.IntN(4)]
		}
		r := newRun(t, "weighted", 640, speeds, onGraph(graph), withSamples(samples, centres), func(r *run) {
			r.config.MinPeers, r.config.Options.LocalSteps = peers, []int{8, 64}[random.IntN(2)]
			for _, b := range r.bowls {
				b.peak, b.total = 0.9, 1e9
			}
			r.config.Observe = func(_ consensus.Time, self consensus.Peer, _ consensus.Event, _ []consensus.Effect) {
				if x := r.Machine(self).Params()[0]; math.Abs(float64(x)) > 20 {
					t.Fatalf("seed %d, %s, speeds %v, samples %v: %s is at %v", seed, graph, speeds, samples, self, x)
				}
			}
		})
		r.finish()
	}
}

func TestASlowPeerWithFewSamplesDelaysNoRound(t *testing.T) {
	t.Parallel()
	took := func(speeds ...float64) float64 {
		r := newRun(t, "weighted", 800, speeds, withSamples([]uint64{900, 100}, []float32{0, 1}))
		r.runSteps(8000)
		return float64(r.lastStep) / float64(stepTime) / 800
	}
	if few := took(1, 0.2); few > 1.1 {
		t.Errorf("with a slow peer that has a tenth of the samples, the run takes %.2f times as long as alone", few)
	}
	if most := took(0.2, 1); most < 3.5 { // its steps cannot be replaced
		t.Errorf("with a slow peer that has most samples, the run takes only %.2f times as long as the other alone", most)
	}
}

func TestTheGainFollowsTheEffectiveNumberOfPeers(t *testing.T) {
	t.Parallel()
	highest := func(samples ...uint64) float64 {
		r := newRun(t, "weighted", 1500, equal(4), func(r *run) {
			r.config.Samples = consensus.Samples{}
			for i, n := range samples {
				r.config.Samples[peerName(i)] = n
			}
		})
		r.runSteps(3000)
		return slices.Max(r.bowls[0].gains)
	}
	if equal, unequal := highest(50, 50, 50, 50), highest(970, 10, 10, 10); equal < 2.5 || unequal > 1.07 {
		t.Errorf("the gain reaches %.2f with equal samples, and %.2f where one peer has nearly all", equal, unequal)
	}
}

// The peers' limits differ by less than the time for which a finished peer waits, but by many steps.
func TestWeightedPeersWithATimeLimitEndWithOneModel(t *testing.T) {
	t.Parallel()
	r := newRun(t, "weighted", 1e6, []float64{100, 100, 100}, func(r *run) {
		for i := range r.config.Peers {
			r.config.Peers[i].Limits = lifecycle.Limits{Time: consensus.Time(consensus.Second.Times(1 + 0.2*float64(i)))}
		}
	}, withSamples([]uint64{700, 200, 100}, []float32{0, 1, 8}))
	r.runSteps(200)
	if got := finalMean(r); math.Abs(got-1) > 0.05 {
		t.Errorf("the model is at %.3f, want 1", got)
	}
}
