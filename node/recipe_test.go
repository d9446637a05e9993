package node

import (
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/node/internal/model"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/train/tensor"
	"github.com/starling-ml/starling/wire"
)

var largeTensor = tensor.Spec{Name: "large", Shape: []int{model.LargeBytes / 4}, Type: tensor.F32}

// largeConfig configures an agent for largeTensor. It saves only when it stops, because each save takes long.
func largeConfig(t *testing.T, name string, peers ...string) *Config {
	c := attachConfig(t, name, peers...)
	c.Checkpoint.Every = settings.Duration(time.Hour)
	return c
}

func TestSelectedRecipeIsReported(t *testing.T) {
	t.Parallel()
	c := attachConfig(t, "a")
	c.Train.Recipe = "auto"
	a := startScripted(t, c, remote.Shared, 1, largeTensor)
	_, metrics := fetch(t, a.Node, "/metrics")
	status := a.State().Recipe
	a.end(t)
	saved, err := checkpoint.Find(string(c.Checkpoint.Dir))
	check(t, err)
	if status != "trickle" || saved.Manifest.Recipe != "trickle" || c.Train.Recipe != "auto" {
		t.Errorf("status %s, manifest %s, the caller's configuration %s", status, saved.Manifest.Recipe, c.Train.Recipe)
	}
	if !strings.Contains(metrics, `recipe="trickle"`) || !strings.Contains(a.requiredSettings(), wire.RecipeTrickle) {
		t.Errorf("the metrics or the handshake %q name another recipe", a.requiredSettings())
	}
}

// A checkpoint of a large model holds no replica, and the peer mixes again after resuming from it.
func TestLargeWholeModelCheckpoint(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	a := startScripted(t, largeConfig(t, "a"), remote.Shared, 1, largeTensor)
	wait := a.script.runOn()
	c := attachConfig(t, "b", a.Addrs()...)
	for range 2 {
		b := startScripted(t, c, remote.Shared, 1, largeTensor)
		b.script.stepUntil("mixes", func() bool { return hasMixed(b.running) && b.script.steps > 3 })
		b.end(t)
		saved, err := checkpoint.Find(string(c.Checkpoint.Dir))
		check(t, err)
		if size := saved.Manifest.Files["vectors.safetensors"].Bytes; size > 100 {
			t.Errorf("%d bytes of other vectors", size)
		}
	}
	a.stop(t)
	wait()
}

func TestLargeWholeModelIsAnchored(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	a := startScripted(t, largeConfig(t, "a"), remote.Shared, 1, largeTensor)
	a.script.down = true // so the two peers' updates cancel
	wait := a.script.runOn()
	c := largeConfig(t, "b", a.Addrs()...)
	b := startScripted(t, c, remote.Shared, 1, largeTensor)
	b.script.stepUntil("mixes", func() bool { return hasMixed(b.running) })
	b.script.take(40) // in which it measures that
	a.stop(t)
	wait()
	b.script.stepUntil("the departure", func() bool { return b.Standing().Links == 0 })
	b.script.stepUntilHeldBack()
	b.end(t)

	b = startScripted(t, c, remote.Shared, 1, largeTensor)
	if b.end(t); !b.machine.Status().Anchored {
		t.Error("the anchor did not survive a restart")
	}
}

func TestMemoryWarning(t *testing.T) {
	t.Parallel()
	var s console
	n := &Node{config: DefaultConfig(), options: Options{Say: s.say}}
	n.memory = memoryBudget{bytes: 2e9, limit: "cgroup limit"}
	n.model = &model.Model{Layout: tensor.Layout{Params: 25e6}}
	n.config.Train.Robust, n.config.Train.Attackers = consensus.NNA, 1
	if n.checkMemory(); s.lines != nil {
		t.Errorf("with one neighbour: %s", s.text())
	}
	n.neighbours = []consensus.Peer{"a", "b", "c"}
	n.checkMemory()
	n.checkMemory()
	for _, want := range []string{"2.4 GB with 3 neighbours", "2 GB are available (cgroup limit)", "trickle", "nna"} {
		if len(s.lines) != 1 || !strings.Contains(s.text(), want) {
			t.Errorf("want one line with %q:\n%s", want, s.text())
		}
	}
}
