package node

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/vec"
)

// codedConfig makes an agent one of three with recipe coded.
func codedConfig(c *Config) *Config {
	oneJob(c, "coded", 3)
	c.Topology.Graph = "full"
	c.Train.Stop.Steps, c.Train.LRSchedule = 30, train.Schedule{Kind: "cosine", Steps: 30}
	return c
}

// descend returns the model after the run's steps, each with the mean update of three partitions.
func descend(t *testing.T, n *Node) []float32 {
	pool, err := n.task.Pool(n.config.Train.Seed)
	check(t, err)
	trainer, err := n.task.Trainer(pool, 0, "reference")
	check(t, err)
	x := n.task.Initial(n.config.Train.Seed)
	for step := range uint64(n.config.Train.Stop.Steps) {
		next := make([]float32, len(x))
		for p := range uint64(3) {
			trainer.Share(train.Part{From: float64(p) / 3, Size: 1.0 / 3, Batch: 1, Draw: 64*step + p + 1, Step: step})
			trained := slices.Clone(x)
			_, err := trainer.Step(trained)
			check(t, err)
			vec.Axpy(next, 1.0/3, trained)
		}
		x = next
	}
	return x
}

// Peer b never finishes a block.
func TestCodedPeersEndWithTheModelOfSynchronousSGD(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
		var peers []*running
		var addrs []string
		for _, name := range []string{"a", "b", "c"} {
			c := codedConfig(sim.config(t, name, addrs...))
			if name == "b" {
				c.Worker.Compute.Step.Duration = settings.Duration(time.Hour)
			}
			peers = append(peers, start(t, open(t, c)))
			addrs = peers[0].Addrs()
		}
		for _, p := range peers {
			<-p.done
			check(t, p.err)
			if r := p.result; r.Steps != 30 || !slices.Equal(r.Params, peers[0].result.Params) {
				t.Errorf("%s ends at step %d (%s), or with another model than a", p.config.Name, r.Steps, r.Reason)
			}
		}
		if apart := vec.Peak(vec.Difference(1, descend(t, peers[0].Node), peers[0].result.Params)); apart > 1e-4 {
			t.Errorf("a parameter differs by %g from that of one trainer", apart)
		}
	})
}

func TestCodedPeersNeedTheSameUpdates(t *testing.T) {
	t.Parallel()
	terms := func(change func(*settings.Train)) string {
		c := codedConfig(agentConfig(t, "a"))
		change(&c.Train.Train)
		n := open(t, c)
		defer n.Close()
		return n.requiredSettings()
	}
	usual := strings.Fields(terms(func(*settings.Train) {}))
	changed := terms(func(s *settings.Train) {
		s.LR, s.LRSchedule.Steps, s.WeightDecay, s.LocalSteps, s.Task.Batch, s.Coding.Partial = 0.3, 9, 0.1, 2, 5, true
	})
	var keys []string
	for word := range strings.FieldsSeq(changed) {
		if key, _, _ := strings.Cut(word, "="); !slices.Contains(usual, word) {
			keys = append(keys, key)
		}
	}
	if got := strings.Join(keys, " "); got != "local_steps coding.partial batch lr lr_schedule weight_decay" {
		t.Errorf("the handshake differs in %q", got)
	}
}
