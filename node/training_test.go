package node

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/train"
)

// The tests in this file hold the bounds on steps, gain, accuracy and distance for runs that other tests make with
// scripts or processes. In real time those figures depend on the scheduler.

// stepFunc is a trainer without a state.
type stepFunc func(x []float32)

func (f stepFunc) Step(x []float32) (float32, error) {
	f(x)
	return 1, nil
}

func (stepFunc) State() ([]byte, error) { return nil, nil }
func (stepFunc) Restore([]byte) error   { return nil }

// towards returns a trainer that moves each parameter a tenth of the way to goal, as trainingLoop does.
func towards(goal float32) stepFunc {
	return func(x []float32) {
		for i := range x {
			x[i] += (goal - x[i]) / 10
		}
	}
}

// follower is a trainer that follows the run's clock, and records what it is told.
type follower struct {
	stepFunc
	rate      func(position float64) float64
	positions []float64
	gain      float64 // of the next step
	topGain   float64
}

func (f *follower) Follow(position, gain float64) float64 {
	f.positions = append(f.positions, position)
	f.gain = gain
	f.topGain = max(f.topGain, gain)
	return f.rate(position)
}

// startTrainer runs a node whose model is one vector.
func startTrainer(t *testing.T, c *Config, initial []float32, trainer train.Trainer) *running {
	t.Helper()
	m := &Model{Tensors: []train.Tensor{{Name: "w", Shape: []int{len(initial)}}}, Initial: initial, Trainer: trainer}
	n, err := Open(c, Options{Minimal: true, Model: m, Say: logTo(t, c.Name)})
	check(t, err)
	return start(t, n)
}

// savedParams returns the model of an agent's newest checkpoint.
func savedParams(t *testing.T, c *Config) (params []float32) {
	t.Helper()
	tensors, _, err := checkpoint.ReadModel(string(c.Checkpoint.Dir))
	check(t, err)
	for _, tensor := range tensors {
		params = append(params, tensor.Values...)
	}
	return params
}

func TestTwoPeersWithDifferentGoalsMeet(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
		a := startTrainer(t, sim.config(t, "a"), make([]float32, 3), towards(0))
		b := startTrainer(t, sim.config(t, "b", a.Addrs()...), make([]float32, 3), towards(1))
		testkit.Eventually(t, "they meet", func() bool {
			x, y := a.Estimate().Params[0], b.Estimate().Params[0]
			return x > 0.2 && y < 0.8 && math.Abs(float64(x+y)/2-0.5) < 0.1
		})
	})
}

func TestTheFinalAverageIsNearTheMeanGoal(t *testing.T) {
	testkit.Slow(t)
	for _, recipe := range []settings.Recipe{"dpsgd", "gt"} {
		t.Run(string(recipe), func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
				var peers []*running
				var known []string
				for goal, name := range []string{"a", "b", "c"} {
					c := sim.config(t, name, known...)
					c.Train.Recipe = recipe
					c.Train.Stop.Steps = 200
					peers = append(peers, startTrainer(t, c, make([]float32, 3), towards(float32(goal))))
					known = peers[0].Addrs()
				}
				for _, p := range peers {
					got, first := p.wait(t).Params, peers[0].result.Params
					if !slices.Equal(got, first) || first[0] < 0.7 || first[0] > 1.3 {
						t.Errorf("%s ended with %v; the first peer with %v, which should be near 1", p.config.Name, got, first)
					}
				}
			})
		})
	}
}

// randomWalk returns a trainer like counter.follow.
func randomWalk(seed uint64, total float64) *follower {
	random := rand.New(rand.NewPCG(seed, 0))
	f := &follower{rate: func(position float64) float64 { return fallingRate(position, total) }}
	f.stepFunc = func(x []float32) {
		for i := range x {
			x[i] += float32(f.gain * random.NormFloat64() / 1024)
		}
	}
	return f
}

func TestTwoFastPeersAndASlowOneShareTheSteps(t *testing.T) {
	testkit.Slow(t)
	for _, recipe := range []settings.Recipe{"auto", "trickle"} {
		t.Run(string(recipe), func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
				const total = 300
				var peers []*running
				var trainers []*follower
				var known []string
				for i, step := range []int{10, 10, 200} {
					c := oneJob(sim.config(t, string(rune('a'+i)), known...), recipe, 3)
					c.Train.Stop.Steps = total
					setStep(c, time.Duration(step)*time.Millisecond)
					trainers = append(trainers, randomWalk(uint64(i), total))
					peers = append(peers, startTrainer(t, c, make([]float32, 3000), trainers[i]))
					known = peers[0].Addrs()
				}
				for i, f := range trainers {
					if !slices.Equal(peers[i].wait(t).Params, peers[0].result.Params) {
						t.Errorf("the model of peer %d differs", i)
					}
					told := append(f.positions, peers[i].Estimate().Position)
					if !slices.IsSorted(told) || told[len(told)-1] != total || len(told) >= total {
						t.Errorf("peer %d was at the positions %.0f", i, told)
					}
				}
				if gain := trainers[0].topGain; gain < 1.2 {
					t.Errorf("the first peer had gains up to %.2f", gain)
				}
			})
		})
	}
}

// line returns a trainer that learns the weights 0 to 3, like the script in the tests of starling run.
func line(seed uint64) *follower {
	const rate, batch = 0.008, 8
	random := rand.New(rand.NewPCG(seed, 0))
	f := &follower{rate: func(float64) float64 { return rate }}
	f.stepFunc = func(w []float32) {
		var gradient [4]float64
		for range batch {
			var x [4]float64
			residual := 0.0
			for i := range x {
				x[i] = random.NormFloat64()
				residual += x[i] * (float64(w[i]) - float64(i))
			}
			for i := range x {
				gradient[i] += x[i] * residual / batch
			}
		}
		for i := range w {
			w[i] -= float32(f.gain * rate * gradient[i])
		}
	}
	return f
}

func TestAFastAndASlowPeerLearnALine(t *testing.T) {
	testkit.Slow(t)
	inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
		begin := func(i int, known ...string) *running {
			c := oneJob(sim.config(t, fmt.Sprint("p", i), known...), "auto", 2)
			c.Train.Stop.Steps = 1200
			setStep(c, time.Duration(i)*time.Millisecond)
			return startTrainer(t, c, make([]float32, 4), line(uint64(i)))
		}
		fast := begin(1)
		for _, p := range []*running{fast, begin(2, fast.Addrs()...)} {
			p.wait(t)
			for i, weight := range savedParams(t, p.config) {
				if !(math.Abs(float64(weight)-float64(i)) < 0.05) {
					t.Errorf("weight %d of %s is %v", i, p.config.Name, weight)
				}
			}
		}
	})
}

// The updates of two peers cancel. The one that remains must stay near the shared model, also after a restart.
func TestASurvivorStaysNearTheSharedModel(t *testing.T) {
	testkit.Slow(t)
	inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
		begin := func(c *Config, rise float32) *running {
			c.Train.Recipe = "trickle"
			c.Train.Weights = "constant"
			return startTrainer(t, c, slices.Repeat([]float32{1}, 3000), stepFunc(func(x []float32) {
				for i := range x {
					x[i] += rise / 1024
				}
			}))
		}
		c := sim.config(t, "a")
		a := begin(c, 1)
		b := begin(sim.config(t, "b", a.Addrs()...), -1)
		a.awaitSteps(t, 400)
		b.stop(t)
		holds := func(a *running) {
			t.Helper()
			testkit.Eventually(t, "the anchor", func() bool { return hasWarning(a, "W120") })
			before := a.Estimate().Params[0]
			a.awaitSteps(t, 100)
			if moved := 1024 * (a.Estimate().Params[0] - before); moved > 30 {
				t.Errorf("100 steps moved the model by %v steps", moved)
			}
			a.stop(t)
		}
		holds(a)
		holds(begin(c, 1))
	})
}

// Each peer has its own optimum. One is killed and resumes, and two join late.
func TestPeersThatExchangeFragmentsEndNearEachOther(t *testing.T) {
	testkit.Slow(t)
	inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
		const params = 3000
		end := time.Now().Add(12 * time.Second)
		configs, peers := make([]*Config, 4), make([]*running, 4)
		for n := range configs {
			configs[n] = sim.config(t, fmt.Sprint("p", n))
		}
		begin := func(n int, known ...string) {
			c := configs[n]
			c.Network.Peers = known
			c.Train.Recipe = "trickle"
			c.Topology.Graph = "full"
			c.Checkpoint.Every = settings.Duration(time.Second)
			c.Train.Stop.Time = settings.Duration(time.Until(end))
			peers[n] = startTrainer(t, c, slices.Repeat([]float32{1}, params), towards(1+float32(n)/10))
			peers[n].awaitSteps(t, 40)
		}
		begin(0)
		begin(1, peers[0].Addrs()...)
		begin(2, peers[1].Addrs()...)
		peers[0].crash()
		begin(0, peers[1].Addrs()...)
		begin(3, peers[1].Addrs()...)
		for n, p := range peers {
			p.wait(t)
			sum, reference := 0.0, savedParams(t, configs[0])
			for i, v := range savedParams(t, configs[n]) {
				sum += float64(v-reference[i]) * float64(v-reference[i])
			}
			if distance := math.Sqrt(sum / params); !(distance < 0.04) { // alone it would be n/10
				t.Errorf("p%d is at a distance of %.4f from p0", n, distance)
			}
		}
	})
}

// halfOfTheClasses configures one of two peers that each have five digits. Only mixing gives them a high accuracy.
func (sim *simNetwork) halfOfTheClasses(t *testing.T, index int, step time.Duration) *Config {
	c := sim.config(t, fmt.Sprint("p", index))
	c.Train.Recipe = "auto"
	c.Train.LR = 0.4
	c.Data = Data{Index: index, Partitions: []settings.Partition{
		{OnlyClasses: []settings.Word{"0", "1", "2", "3", "4"}},
		{OnlyClasses: []settings.Word{"5", "6", "7", "8", "9"}},
	}}
	c.Observe.Events.File = ""
	setStep(c, step)
	return c
}

// checkSavedAccuracy requires an accuracy above limit of the model in a peer's newest checkpoint.
func checkSavedAccuracy(t *testing.T, r *running, limit float64) {
	t.Helper()
	score, err := r.task.Evaluate(savedParams(t, r.config))
	check(t, err)
	t.Logf("%s has the accuracy %.3f", r.config.Name, score.Accuracy)
	if score.Accuracy <= limit {
		t.Errorf("want more than %v", limit)
	}
}

func TestARunWithAClockLearnsAllClasses(t *testing.T) {
	testkit.Slow(t)
	models := map[settings.Recipe]string{"auto": "mlp-48", "trickle": "softmax"}
	for _, recipe := range testkit.Scale([]settings.Recipe{"trickle"}, []settings.Recipe{"auto", "trickle"}) {
		t.Run(string(recipe), func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
				var peers []*running
				var known []string
				for i := range 2 {
					c := oneJob(sim.halfOfTheClasses(t, i, 10*time.Millisecond), recipe, 2)
					c.Network.Peers = known
					c.Train.Task.Model = models[recipe]
					c.Train.Stop.Steps = 1000
					peers = append(peers, start(t, open(t, c)))
					known = peers[0].Addrs()
				}
				for _, p := range peers {
					if !slices.Equal(p.wait(t).Params, peers[0].result.Params) {
						t.Error("the final models differ")
					}
					checkSavedAccuracy(t, p, 0.9)
				}
			})
		})
	}
}

func TestARunWithoutAClockLearnsAllClasses(t *testing.T) {
	testkit.Slow(t)
	const fast, slow, nobody = 0, 1, -1
	cases := []struct {
		name          string
		victim, clock int // the victim is killed when clock has saved step 1000
		restart       bool
	}{
		{"slow restarted while alone", slow, slow, true},
		{"no kill", nobody, nobody, false},
		{"fast killed", fast, fast, false},
		{"fast restarted", fast, fast, true},
		{"slow killed", slow, fast, false},
		{"slow restarted", slow, fast, true},
	}
	for _, c := range testkit.Scale(cases[:1], cases) {
		t.Run(c.name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
				configs := []*Config{
					sim.halfOfTheClasses(t, fast, 2*time.Millisecond), sim.halfOfTheClasses(t, slow, 6*time.Millisecond),
				}
				var peers [2]*running
				var said [2]console
				begin := func(i int, known ...string) {
					configs[i].Network.Peers = known
					configs[i].Train.Stop.Steps = 1500
					configs[i].Checkpoint.Every = settings.Duration(200 * time.Millisecond)
					peers[i] = startWithConsole(t, configs[i], &said[i])
				}
				begin(slow)
				begin(fast, peers[slow].Addrs()...)
				if c.victim != nobody {
					testkit.Eventually(t, "the checkpoint", func() bool { return peers[c.clock].State().CheckpointStep >= 1000 })
					peers[c.victim].crash()
				}
				if c.restart {
					begin(c.victim, peers[1-c.victim].Addrs()...)
				}
				for _, p := range peers {
					p.wait(t)
					checkSavedAccuracy(t, p, 0.95)
				}
				if c.victim != slow {
					said[slow].eventually(t, "training alone, close to")
				}
			})
		})
	}
}
