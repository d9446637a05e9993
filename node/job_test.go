package node

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/train/tensor"
)

func oneJob(c *Config, recipe settings.Recipe, minPeers int) *Config {
	c.Train.Recipe, c.Train.Goal, c.Train.MinPeers = recipe, settings.Sooner, minPeers
	return c
}

// Single samples at a high rate keep the peers' updates unlike, which allows a gain.
func TestBuiltinPeersFinishOneJobTogether(t *testing.T) {
	testkit.Slow(t)
	for _, recipe := range []settings.Recipe{"auto", "trickle"} {
		t.Run(string(recipe), func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
				var peers []*running
				var first console
				for i, name := range []string{"a", "b", "c"} {
					c, said := oneJob(sim.config(t, name), recipe, 0), &console{}
					c.Train.Stop.Steps, c.Train.Task.Batch, c.Train.LR = 600, 1, 0.1
					c.Train.LRSchedule = train.Schedule{Kind: "cosine", Steps: 600}
					c.Worker.Compute.Step.Duration = settings.Duration(30 * time.Millisecond)
					if i == 0 { // the others learn it from this peer
						c.Train.MinPeers, said = 3, &first
					} else {
						c.Network.Peers = peers[0].Addrs()
					}
					peers = append(peers, startWithConsole(t, c, said))
					first.eventually(t, []string{"missing: 2 that", "missing: 1 that", "the run begins"}[i])
					if steps := peers[i].Estimate().Steps; i < 2 && steps > 0 {
						t.Fatalf("%s has taken %d steps before the last peer", name, steps)
					}
				}
				for _, p := range peers {
					<-p.done
					check(t, p.err)
					if strings.Contains(first.text(), "training by itself") {
						t.Error("a peer that waits for others says that it trains")
					}
					same := slices.Equal(p.result.Params, peers[0].result.Params)
					if r := p.result; r.Reason != reasonSteps || r.Steps > 500 || !same {
						t.Errorf("%s after %d steps; the same model: %v", r.Reason, r.Steps, same)
					}
				}
			})
		})
	}
}

// fallingRate is a learning rate that allows a gain even if exchanges are rare.
func fallingRate(position, total float64) float64 {
	left := 1 - position/(total+1)
	return left * left
}

// follow runs a script that follows the clock until the agent stops it, and returns the positions that it was told.
func (s *counter) follow(seed uint64, step time.Duration) (positions []float64) {
	random := rand.New(rand.NewPCG(seed, 0))
	for answer := remote.Go; answer != remote.Stop; {
		positions = append(positions, *s.Place.Clock)
		s.Rate = fallingRate(*s.Place.Clock, float64(s.Total))
		x := s.params()
		for i := range x {
			x[i] += float32(s.Place.Gain * random.NormFloat64() / 1024)
		}
		tensor.F32.Write(s.Tensor(0), x)
		time.Sleep(step)
		var err error
		if answer, err = s.Turn(1, 1); err != nil {
			s.t.Error(err)
			break
		}
	}
	return append(positions, *s.Place.Clock)
}

// Two fast scripts and a slow one end with the same parameters, however those reach the agent.
func TestScriptsFinishOneJobTogether(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		recipe  settings.Recipe
		mode    string
		overlap bool
	}{
		{"auto", remote.Shared, false},
		{"auto", remote.Copied, true},
		{"trickle", remote.Shared, false},
		{"trickle", remote.Copied, false},
	} {
		t.Run(string(c.recipe)+" "+c.mode, func(t *testing.T) {
			t.Parallel()
			const total = 100
			var addrs []string
			var scripts sync.WaitGroup
			agents, models := make([]*running, 3), make([][]float32, 3)
			for i, step := range []int{10, 10, 200} {
				config := oneJob(attachConfig(t, string(rune('a'+i)), addrs...), c.recipe, 3)
				config.Worker.Overlap = c.overlap
				opened := startInPlace(t, config, nil)
				client, err := remote.Attach(awaitSocket(t, config), c.mode, counterModel)
				check(t, err)
				client.Total = total
				scripts.Go(func() {
					s := newCounter(t, client, float32(i), counterModel)
					positions := s.follow(uint64(i), time.Duration(step)*time.Millisecond)
					models[i] = s.params()
					if !slices.IsSorted(positions) || positions[len(positions)-1] != total {
						t.Errorf("script %d was at the positions %.0f", i, positions)
					}
				})
				agents[i] = opened()
				addrs = agents[0].Addrs()
			}
			scripts.Wait()
			for i, agent := range agents {
				if agent.stop(t); !slices.Equal(models[i], models[0]) {
					t.Errorf("the model of script %d differs", i)
				}
			}
		})
	}
}

// A loop that is told to go on after its last step ends without the final model.
func TestOverlapEndsBeforeTheLastStep(t *testing.T) {
	t.Parallel()
	const total = 20
	config := oneJob(attachConfig(t, "a"), "auto", 0)
	config.Worker.Overlap = true
	opened := startInPlace(t, config, nil)
	client, err := remote.Attach(awaitSocket(t, config), remote.Copied, counterModel)
	check(t, err)
	client.Total = total
	var script sync.WaitGroup
	script.Go(func() {
		if positions := newCounter(t, client, 0, counterModel).follow(1, 0); len(positions) != total+1 {
			t.Errorf("the script was at the positions %.0f", positions)
		}
	})
	agent := opened()
	script.Wait()
	agent.stop(t)
}

func TestPeersWithDifferentGoalsTrainTogether(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
		var saidA, saidB console
		a := startWithConsole(t, oneJob(sim.config(t, "a"), "auto", 0), &saidA)
		c := sim.config(t, "b", a.Addrs()...)
		c.Train.Recipe = "auto"
		b := startWithConsole(t, c, &saidB)
		saidA.eventually(t, "b has train.goal better (here sooner)")
		saidB.eventually(t, "a has train.goal sooner (here better)")
		saidA.eventually(t, "averaging with 1 neighbour")
		a.stop(t)
		if b.stop(t); strings.Contains(saidB.text(), "rejected") {
			t.Error(saidB.text())
		}
	})
}

// A resumed agent knows its model from the checkpoint, but must not count as ready before its script has loaded.
func TestMinPeersWaitsForTheScriptOfAResumedAgent(t *testing.T) {
	t.Parallel()
	for _, recipe := range []settings.Recipe{"auto", "trickle"} {
		c := oneJob(attachConfig(t, "a"), recipe, 0)
		a := startScripted(t, c, remote.Shared, 1)
		a.script.step()
		a.end(t)
		saved := savedCounter(t, string(c.Checkpoint.Dir))

		c.Train.MinPeers = 2
		var said console
		opened := startInPlace(t, c, said.say)
		said.eventually(t, "attaches at")
		client, err := remote.Attach(awaitSocket(t, c), remote.Shared, counterModel)
		if check(t, err); strings.Contains(said.text(), "resumed") {
			t.Fatalf("%s: the agent has opened its mesh without a script", recipe)
		}
		scripts := make(chan *counter)
		go func() { scripts <- newCounter(t, client, -5, counterModel) }()
		resumed := opened()
		said.eventually(t, "ready: a; missing: 1 that")
		b := startScripted(t, oneJob(attachConfig(t, "b", resumed.Addrs()...), recipe, 0), remote.Shared, 1)
		script := <-scripts
		if script.restored != fmt.Sprint(saved) || script.params()[0] < 1 {
			t.Errorf("%s: resumed with state %q and parameter %v, want %v", recipe, script.restored, script.params()[0], saved)
		}
		wait := script.runOn()
		b.end(t)
		resumed.stop(t)
		wait()
	}
}
