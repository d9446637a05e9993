package node

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

// slope adds a constant to the first parameter in every step, until it is told to fail.
type slope struct {
	rise float32
	fail atomic.Bool
}

func (s *slope) Step(params []float32) (float32, error) {
	if s.fail.Load() {
		return 0, errors.New("out of data")
	}
	params[0] += s.rise
	return 1, nil
}

func (*slope) State() ([]byte, error) { return nil, nil }
func (*slope) Restore([]byte) error   { return nil }

// The updates of the two peers almost cancel, so the drift is high.
func TestAFailedStepLeavesTheMovingAverage(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
		startSlope := func(name string, trainer *slope, peers ...string) *running {
			c, m := sim.config(t, name, peers...), customModel()
			c.Train.Recipe, m.Trainer = "dpsgd", trainer
			n, err := Open(c, Options{Minimal: true, Model: m})
			check(t, err)
			return start(t, n)
		}
		failing := &slope{rise: 1.2}
		a := startSlope("a", &slope{rise: -1})
		defer a.stop(t)
		b := startSlope("b", failing, a.Addrs()...)
		testkit.Eventually(t, "a mix", func() bool { return hasMixed(b) })
		from := b.Estimate().Steps
		testkit.Eventually(t, "more steps", func() bool { return b.Estimate().Steps > from+100 })
		failing.fail.Store(true)
		<-b.done
		if x := b.Estimate().Params; !errors.Is(b.err, ErrDiverged) || slices.Equal(b.result.Params, x) {
			t.Errorf("%v; the result has %v, and the last estimate is %v", b.err, b.result.Params, x)
		}
	})
}
