package node

import (
	"slices"
	"testing"

	"github.com/starling-ml/starling/internal/settings"
)

func TestPeersThatFinishTogetherHaveOneModel(t *testing.T) {
	t.Parallel()
	for _, recipe := range []settings.Recipe{"dpsgd", "gt"} {
		t.Run(string(recipe), func(t *testing.T) {
			t.Parallel()
			var peers []*running
			var configs []*Config
			var known []string
			for _, name := range []string{"a", "b", "c"} {
				c := attachConfig(t, name, known...)
				c.Train.Recipe, c.Train.Stop.Steps = recipe, 200
				peers, configs = append(peers, startWithoutTrainer(t, c)), append(configs, c)
				known = peers[0].Addrs()
			}
			var loops []<-chan loopResult
			for _, p := range peers {
				eventually(t, "all links", func() bool { return len(p.mesh.Stats().Neighbours) == 2 })
			}
			for goal, c := range configs {
				loops = append(loops, trainLoop(t, c, float32(goal)))
			}
			for i, p := range peers {
				<-p.done
				loop, want := <-loops[i], peers[0].result.Params
				if p.err != nil || !slices.Equal(loop.last, want) || want[0] < 0.7 || want[0] > 1.3 {
					t.Errorf("loop %d ended with %v, %v; the first peer with %v, which should be near 1", i, loop.last, p.err, want)
				}
			}
		})
	}
}

// startWithoutTrainer starts a peer that knows its model from a checkpoint and trains when a loop attaches.
func startWithoutTrainer(t *testing.T, c *Config) *running {
	first := *c
	first.Network.Peers, first.Train.Stop.Steps = nil, 1
	loop := trainLoop(t, &first, 1)
	<-start(open(t, &first)).done
	<-loop
	return start(open(t, c))
}

func TestANeighbourThatNeverFinishesDoesNotBlockTheEnd(t *testing.T) {
	t.Parallel()
	ca := attachConfig(t, "a")
	a := startWithoutTrainer(t, ca)
	cb := attachConfig(t, "b", a.Addrs()...)
	cb.Train.Stop.Steps = 200
	b := startWithoutTrainer(t, cb)
	eventually(t, "a link", func() bool { return len(b.mesh.Stats().Neighbours) == 1 })
	la, lb := trainLoop(t, ca, 0), trainLoop(t, cb, 1)
	if <-b.done; b.err != nil || b.result.Reason != "steps" {
		t.Errorf("ended with %+v, %v", b.result, b.err)
	}
	a.stop(t)
	<-la
	<-lb
}
