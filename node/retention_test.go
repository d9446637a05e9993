package node

import (
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/train/remote"
)

// The updates of two scripts cancel. The one that remains must stay near the shared model, also after a restart.
func TestInPlaceSurvivorIsAnchored(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	c := trickleConfig(t, "a")
	c.Train.Weights = "constant"
	a := startScripted(t, c, remote.Shared, 1)
	other := trickleConfig(t, "b", a.Addrs()...)
	other.Train.Weights = c.Train.Weights
	b := startScripted(t, other, remote.Shared, 1) // equal parameters: a need not take a step for b to start
	b.script.down = true
	for sent := int64(0); a.script.steps < 400 || sent < 200_000; sent, _ = a.Traffic() {
		a.script.step()
		b.script.step()
		time.Sleep(2 * time.Millisecond)
	}
	check(t, b.script.Close())
	b.stop(t)
	holds := func() {
		t.Helper()
		a.script.stepUntil("the anchor", a.says("anchored to the shared model"))
		before := a.script.params()[0]
		for range 100 {
			a.script.step()
		}
		if moved := 1024 * (a.script.params()[0] - before); moved > 30 {
			t.Errorf("100 steps moved the model by %v steps", moved)
		}
		a.end(t)
	}
	holds()
	a = startScripted(t, c, remote.Shared, 1)
	holds()
}
