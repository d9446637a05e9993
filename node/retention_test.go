package node

import (
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/train/remote"
)

// stepUntilHeldBack steps until the agent undoes a part of a step.
func (s *counter) stepUntilHeldBack() {
	s.t.Helper()
	s.stepUntil("a step that is held back", func() bool {
		before := s.params()[0]
		s.step()
		return s.params()[0] < before+0.95/1024
	})
}

// The updates of two scripts cancel. The agent holds back the steps of the one that remains, also after a restart.
func TestInPlaceSurvivorIsAnchored(t *testing.T) {
	testkit.Process(t)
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
		a.script.stepUntil("the anchor", a.says("close to the common model"))
		a.script.stepUntilHeldBack()
		a.end(t)
	}
	holds()
	a = startScripted(t, c, remote.Shared, 1)
	holds()
}
