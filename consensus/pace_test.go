package consensus

import "testing"

// A trainer's warm-up can take a hundred times as long as its later steps.
func TestUntimedBlockKeepsTheStepTime(t *testing.T) {
	t.Parallel()
	m, err := New(Config{
		Self: "a", Members: peerNames(1), Graph: ring(1, 0), Params: []float32{0}, Options: Options{Recipe: "dpsgd"},
	})
	if err != nil {
		t.Fatal(err)
	}
	m.Step(0, Wake{})
	for _, c := range []struct {
		now     Time
		untimed bool
		want    Duration
	}{{10_000, true, 0}, {10_100, false, 100}, {20_100, true, 100}, {20_200, false, 100}} {
		m.Step(c.now, Trained{Block: m.State().Block, Params: []float32{0}, Steps: 1, Untimed: c.untimed})
		if got := m.State().Step; got != c.want {
			t.Errorf("at %d a step takes %d, want %d", c.now, got, c.want)
		}
	}
}
