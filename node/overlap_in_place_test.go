package node

import (
	"math"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/train/tensor"
)

// With this tensor, a counter's model has enough fragments for tasks during its steps, and reserves its checkpoints.
var manyFragments = tensor.Spec{Name: "large", Shape: []int{33 << 18}, Type: tensor.F32}

const swapNotice = "holds other values in its parameters"

// startLarge starts a peer with such a model, which counts its accesses during steps.
func startLarge(t *testing.T, c *Config, overlaps *atomic.Int64) *scriptedPeer {
	t.Helper()
	p := &scriptedPeer{}
	opened := startInPlace(t, c, p.said.say, func(o *Options) {
		o.Watch = func(_ consensus.Time, effect consensus.Effect, _ consensus.Duration) {
			if a, ok := effect.(consensus.Access); ok && a.Overlaps {
				overlaps.Add(1)
			}
		}
	})
	p.script = attachCounter(t, c, remote.Shared, 1, manyFragments)
	p.running = opened()
	return p
}

func TestALargeModelIsComparedDuringStepsAndSavedWhole(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	var overlaps atomic.Int64
	first := trickleConfig(t, "a")
	a := startLarge(t, first, &overlaps)
	wait := a.script.runOn()
	b := startLarge(t, trickleConfig(t, "b", a.Addrs()...), &overlaps)
	b.script.down = true
	rises := 0 // its own steps only lower the value
	b.script.stepUntil("exchanges and a checkpoint", func() bool {
		before := b.script.params()[0]
		time.Sleep(10 * time.Millisecond)
		if during := b.script.params()[0]; math.Float32bits(during) != math.Float32bits(before) {
			t.Fatalf("the agent changed %v to %v during a step", before, during)
		}
		if b.script.step(); b.script.params()[0] > before {
			rises++
		}
		return rises > 0 && overlaps.Load() > 20 && a.State().CheckpointStep > 0
	})
	savedCounter(t, string(first.Checkpoint.Dir))
	if b.end(t); a.says(swapNotice)() || b.says(swapNotice)() {
		t.Error("a plain script counts as one that swaps its parameters")
	}
	a.stop(t)
	wait()
	if left, err := filepath.Glob(filepath.Join(string(first.Checkpoint.Dir), ".saving-*")); len(left) > 0 {
		t.Errorf("%v are left, error %v", left, err)
	}
}
