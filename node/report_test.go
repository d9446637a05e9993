package node

import (
	"slices"
	"testing"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/train/task"
)

func TestPaceIsReadable(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		steps  int
		passed time.Duration
		want   string
	}{
		{10, time.Second, "100.0 ms (compute 50.0, mix 10.0, wait 20.0)"},
		{2000, time.Second, "500 µs (compute 250, mix 50, wait 100)"},
		{1000, time.Second, "1.0 ms (compute 0.5, mix 0.1, wait 0.2)"},
	} {
		r := report{
			steps: c.steps, trained: c.passed / 2,
			mixed: consensus.Duration(c.passed / 10), waited: consensus.Duration(c.passed / 5),
		}
		if got := r.pace(c.passed); got != c.want {
			t.Errorf("%d steps in %s: %s, want %s", c.steps, c.passed, got, c.want)
		}
	}
}

func TestOldestIsAnAge(t *testing.T) {
	t.Parallel()
	used := []consensus.Source{{Age: 2e6, Staleness: 9000}, {Age: 40e6, Staleness: -9000}}
	if got := oldest(consensus.Mixed{Used: used}); got != ", oldest 40ms" {
		t.Errorf("got %q", got)
	}
	if got := oldest(consensus.Mixed{}); got != "" {
		t.Errorf("got %q of nobody", got)
	}
}

// The first address is one to give to another machine, if there is any.
func TestAddressesOfThisMachineAloneAreLast(t *testing.T) {
	t.Parallel()
	got := farthest([]string{"/ip4/127.0.0.1/tcp/1", "/ip4/192.0.2.7/tcp/1", "/ip6/::1/tcp/1", "/ip4/192.0.2.7/udp/1"})
	want := []string{"/ip4/192.0.2.7/tcp/1", "/ip4/192.0.2.7/udp/1", "/ip4/127.0.0.1/tcp/1", "/ip6/::1/tcp/1"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

func TestLongRunsSayLess(t *testing.T) {
	t.Parallel()
	digits, err := task.Load(t.Context(), task.Spec{})
	if err != nil {
		t.Fatal(err)
	}
	judged, err := digits.Evaluate(digits.Initial(1))
	if err != nil {
		t.Fatal(err)
	}
	for running, want := range map[time.Duration]int{0: 3, time.Hour: 1} {
		var r report
		said := 0
		l := &loop{Node: &Node{training: training{task: digits}, origin: time.Now().Add(-running)}}
		l.options.Say = func(string, ...any) { said++ }
		for range 3 {
			r.score(l, evaluation{Score: judged})
		}
		if said != want {
			t.Errorf("%d of 3 evaluations told after %s, want %d", said, running, want)
		}
	}
	if first, later := pause(time.Minute), pause(24*time.Hour); first != reportEvery || later != time.Minute {
		t.Errorf("a line every %s, and every %s after a day", first, later)
	}
}
