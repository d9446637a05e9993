package recipe

import (
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

// A block has between 1 and policy.MaxSteps steps.
func TestStepsWithinABudget(t *testing.T) {
	for _, c := range []struct {
		budget, step protocol.Duration
		want         int
	}{{1000, 0, 1}, {1000, 100, 10}, {1000, 101, 9}, {1000, 3000, 1}, {1 << 40, 1, 4096}} {
		m, rule := restore(Options{Recipe: "quorum", Budget: c.budget, LocalSteps: 5}, protocol.State{Step: c.step})
		if got := rule.Steps(m); got != c.want {
			t.Errorf("%d of %d: %d steps, want %d", c.step, c.budget, got, c.want)
		}
	}
	m, rule := restore(Options{Recipe: "quorum", LocalSteps: 5}, protocol.State{})
	if got := rule.Steps(m); got != 5 {
		t.Errorf("without a budget: %d steps, want 5", got)
	}
	if got := (budgeted{}).Steps(m); got != 1 {
		t.Errorf("before anything is measured: %d steps, want 1", got)
	}
}
