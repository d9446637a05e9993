package worker

import "testing"

// The hub may have counted sums that the script reports only in a later turn.
func TestSharedStepsAreNotStretchedAgain(t *testing.T) {
	t.Parallel()
	var shared uint64
	p := pacer{shared: func() uint64 { return shared }}
	for i, turn := range []struct{ sums, steps, want int }{{0, 2, 2}, {3, 2, 0}, {0, 3, 2}, {1, 1, 0}, {0, 1, 1}} {
		shared += uint64(turn.sums)
		if got := p.whole(turn.steps); got != turn.want {
			t.Errorf("turn %d: %d of %d steps are stretched, want %d", i, got, turn.steps, turn.want)
		}
	}
}
