package sim_test

import (
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/testnet/results"
	"github.com/starling-ml/starling/testnet/sim"
	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/train/data"
)

// study is one scenario of the recipe comparison: digits, an MLP 64-48-10, eight peers on the circulant +-1, +-2,
// batches of 16 with replacement, plain SGD, and peer 3 as the straggler. Times are in normal steps. The defaults are
// IID data, step times U[.9, 1.1], no straggler, LAN links, and 0.02 to mix four replicas.
type study struct {
	excl    bool // peer 3 alone holds the digit 7
	law     law
	slow    float64 // slowdown of peer 3; 0: none
	options consensus.Options
	eta     float64 // 0: 1.6
	mixCost float64
	publish float64 // time of a publish to four neighbours in units; 0: 0.1
	latency float64 // 0: 0.005
	horizon float64 // units; 0: 400
	race    bool    // end once the target is reached
}

// targetLoss: the target is reached when the average model's test loss is at most this.
const targetLoss = 0.18

// outcome is the result of one run of a study.
type outcome struct {
	time      float64 // to the target, in units; infinite: not reached
	recall    float64 // of the digit 7, mean over the peers' own models
	gradients float64 // per unit
	messages  float64 // per unit
}

// studyPeers is the number of peers.
const studyPeers = 8

func (s study) complete() study {
	if s.law == nil {
		s.law = homogeneous
	}
	if s.eta == 0 {
		s.eta = 1.6
	}
	if s.mixCost == 0 {
		s.mixCost = 0.02
	}
	if s.publish == 0 {
		s.publish, s.latency = 0.1, 0.005
	}
	if s.horizon == 0 {
		s.horizon = 400
	}
	return s
}

// run runs the study with one seed.
func (s study) run(t testing.TB, seedValue uint64) outcome {
	s = s.complete()
	var out outcome
	network := s.network(t, seedValue, &out).build(t)
	judge := newMLP()
	readings := []float64{math.Inf(1)}
	for len(readings) <= int(s.horizon) && readings[len(readings)-1] > targetLoss {
		network.Run(at(float64(len(readings))))
		readings = append(readings, s.score(t, judge, results.Average(estimates(network))).Loss)
	}
	out.time = timeTo(readings)
	elapsed := float64(len(readings) - 1)
	if !s.race {
		elapsed = s.horizon
		network.Run(at(elapsed))
	}
	out.gradients /= elapsed
	out.messages /= elapsed
	for _, m := range network.Live() {
		out.recall += s.score(t, judge, m.Params()).Recall[7] / studyPeers
	}
	return out
}

// timeTo returns when the readings, one a unit, first meet the target, interpolated.
func timeTo(readings []float64) float64 {
	for i, loss := range readings {
		if loss <= targetLoss {
			before := readings[i-1]
			if math.IsInf(before, 1) {
				return float64(i)
			}
			return float64(i) - (targetLoss-loss)/(before-loss)
		}
	}
	return math.Inf(1)
}

func newMLP() train.Model { return train.NewMLP(64, []int{48}, 10) }

func (s study) score(t testing.TB, model train.Model, params []float32) train.Score {
	t.Helper()
	score, err := train.Evaluate(model, params, digits().Test, 0)
	if err != nil {
		t.Fatal(err)
	}
	return score
}

// network describes the network of a seed, which counts gradients and messages in out.
func (s study) network(t testing.TB, seedValue uint64, out *outcome) fixture {
	params := newMLP().Init(seed.Stream(seedValue, "init"))
	shards := s.split(seedValue)
	l := fixture{
		graph: circulant(studyPeers, 4), law: s.law, params: params, options: s.options,
		seed: seedValue, mixCost: s.mixCost,
		link: sim.Link{Rate: float64(32*len(params)) / (s.publish / 4), Latency: units(s.latency)},
		trainer: func(i int) train.Trainer {
			source := rand.NewPCG(seed.Derive(seedValue, "batch", string(number(i))), 0)
			sgd, err := train.NewSGD(newMLP(), shards[i], train.SGDConfig{Batch: 16, Rate: s.eta}, source)
			if err != nil {
				t.Fatal(err)
			}
			return sgd
		},
		observer: func(_ consensus.Time, _ consensus.Peer, ev consensus.Event, _ []consensus.Effect) {
			switch e := ev.(type) {
			case consensus.Trained:
				out.gradients += float64(e.Steps)
			case consensus.Sent:
				out.messages++
			}
		},
	}
	if s.slow > 0 {
		l.laws, l.slow = map[int]law{3: s.law.times(s.slow)}, map[int]bool{3: true}
	}
	return l
}

// digits is the data set with 360 images held out; the split is the same for every seed.
var digits = sync.OnceValue(func() data.Split {
	split, err := data.Digits(360.0 / 1797)
	if err != nil {
		panic(err)
	}
	return split
})

// subset is a selection of a data set's samples.
type subset struct {
	train.Samples
	rows []int
}

func (p subset) Len() int                        { return len(p.rows) }
func (p subset) Read(i int, x []float32) float32 { return p.Samples.Read(p.rows[i], x) }

// split shuffles the training images and assigns them round-robin.
func (s study) split(seedValue uint64) []subset {
	all := digits().Train
	shards := make([]subset, studyPeers)
	for i := range shards {
		shards[i].Samples = all
	}
	pixels := make([]float32, all.Features())
	for k, row := range seed.Stream(seedValue, "deal").Perm(all.Len()) {
		to := k % studyPeers
		if s.excl && all.Read(row, pixels) == 7 {
			to = 3
		}
		shards[to].rows = append(shards[to].rows, row)
	}
	return shards
}

// estimates returns the estimates of all live peers.
func estimates(n *sim.Network) (all [][]float32) {
	for _, m := range n.Live() {
		all = append(all, m.Params())
	}
	return all
}

// outcomes are those of one study over seeds.
type outcomes []outcome

// runs executes a study with several seeds in parallel.
func (s study) runs(t testing.TB, seeds []uint64) outcomes {
	t.Helper()
	out := make(outcomes, len(seeds))
	var runs sync.WaitGroup
	for i, seedValue := range seeds {
		runs.Go(func() {
			slots <- struct{}{}
			out[i] = s.run(t, seedValue)
			<-slots
		})
	}
	runs.Wait()
	t.Logf("%-7s time %.0f, recall %.3f, gradients %.2f, messages %.1f", s.options.Recipe,
		out.time(), out.recall(), out.median(func(o outcome) float64 { return o.gradients }),
		out.median(func(o outcome) float64 { return o.messages }))
	return out
}

// slots limits the number of concurrent runs.
var slots = make(chan struct{}, 2)

func (r outcomes) median(get func(outcome) float64) float64 {
	var values []float64
	for _, o := range r {
		values = append(values, get(o))
	}
	slices.Sort(values)
	return (values[(len(values)-1)/2] + values[len(values)/2]) / 2
}

func (r outcomes) time() float64   { return r.median(func(o outcome) float64 { return o.time }) }
func (r outcomes) recall() float64 { return r.median(func(o outcome) float64 { return o.recall }) }
