package lifecycle_test

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/test/testkit"
)

// odometer adds each learning rate to every parameter. Its noise cancels in pairs, so the mean of the parameters is the
// sum of the rates that have reached the model.
type odometer struct{ *bowl }

func (o odometer) Step(x []float32) (float32, error) {
	for i := 0; i < len(x); i += 2 {
		noise := o.noise * o.random.NormFloat64()
		x[i] += float32(o.rate * (1 + noise))
		x[i+1] += float32(o.rate * (1 - noise))
	}
	return 1, nil
}

func withOdometers(noise float64) func(*run) {
	return func(r *run) {
		r.config.Params = slices.Repeat([]float32{1}, 2*dimension)
		for i, b := range r.bowls {
			b.noise = noise
			r.config.Peers[i].Trainer = odometer{b}
		}
	}
}

// share returns the part of the script's learning rates that the final model of a peer with an odometer holds.
func (r *run) share(peer consensus.Peer) float64 {
	sum := 0.0
	for _, v := range r.Final(peer) {
		sum += float64(v - 1)
	}
	return sum / float64(len(r.Final(peer))) / (r.bowls[0].total * r.bowls[0].peak / 2)
}

func eachPeer(change func(r *run, vertex int)) func(*run) {
	return func(r *run) {
		for i := range r.config.Peers {
			change(r, i)
		}
	}
}

var timings = map[string]func(r *run, vertex int){
	"steady": func(*run, int) {},
	"exponential": func(r *run, i int) {
		random := rand.New(rand.NewPCG(3, uint64(i)))
		r.config.Peers[i].Pace = func() consensus.Duration { return 1 + stepTime.Times(random.ExpFloat64()) }
	},
	"alternating": func(r *run, i int) {
		r.config.Peers[i].Pace = func() consensus.Duration {
			if int(r.Now().Sub(0)/(20*stepTime))%len(r.config.Peers) == i {
				return stepTime
			}
			return 3 * stepTime
		}
	},
	"unequal": func(r *run, i int) {
		r.config.Peers[i].Pace = func() consensus.Duration { return stepTime.Times([]float64{1, 1, 2, 6.7}[i]) }
	},
	"latency":    func(r *run, i int) { r.config.Peers[i].Link.Latency = stepTime },
	"slow links": func(r *run, i int) { r.config.Peers[i].Link.Rate = 20_000 },
}

// With little noise the peers' updates are alike, and the gain is 1.
func TestTheModelHoldsTheTrainingOfTheScript(t *testing.T) {
	testkit.Numerical(t)
	for name, timing := range timings {
		for _, recipe := range gaining {
			for _, noise := range testkit.Scale([]float64{10}, []float64{10, 0.5}) {
				r := newRun(t, recipe, 1000, equal(4), withOdometers(noise), eachPeer(timing))
				sooner := r.finish()
				share, reported := r.share("p0"), r.status["p0"].Speedup
				t.Logf("%s, %s, noise %v: share %.3f, %.2f times sooner, reports %.2f", name, recipe, noise, share, sooner,
					reported)
				if math.Abs(share-1) > 0.03 || reported > 4 {
					t.Error("want a share of 0.97 to 1.03, and at most the combined speed")
				}
			}
		}
	}
}

// faulty yields NaN in one step.
type faulty struct {
	odometer
	step int
}

func (f faulty) Step(x []float32) (float32, error) {
	if len(f.gains) == f.step {
		x[0] = float32(math.NaN())
	}
	return f.odometer.Step(x)
}

func TestANaNCostsAPeerThatHasJoinedOnlyThatStep(t *testing.T) {
	for _, step := range []int{1, 50} {
		r := newRun(t, "auto", 600, equal(2), late(1), withOdometers(10), func(r *run) {
			r.config.Peers[1].Trainer = faulty{odometer{r.bowls[1]}, step}
		})
		r.runSteps(400)
		r.restart(1, true)
		r.finish()
		if share := r.share("p0"); math.Abs(share-1) > 0.03 {
			t.Errorf("after a NaN in step %d, the share is %.3f", step, share)
		}
	}
}
